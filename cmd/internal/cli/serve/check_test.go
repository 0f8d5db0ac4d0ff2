package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
)

func TestCheckRefusesAFormatAboveTheHeldRelease(t *testing.T) {
	t.Parallel()
	const previous = storage.Format - 1
	for _, row := range []struct {
		format         int
		compatibleWith string
		want           error
	}{
		{storage.Format, upgrade.PreviousRelease, storage.ErrFormat},
		{storage.Format, upgrade.ThisRelease, nil},
		{storage.Format, "", nil},
		{previous, upgrade.PreviousRelease, nil},
	} {
		c := config.Default()
		c.DataDir, c.CompatibleWith = t.TempDir(), row.compatibleWith
		marker := fmt.Appendf(nil, "dynaring data directory, format %d\n", row.format)
		if err := os.WriteFile(filepath.Join(c.DataDir, "DYNARING"), marker, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkDataDir(c, previous); !errors.Is(err, row.want) {
			t.Errorf("format %d with --compatible-with %q: %v, want %v", row.format, row.compatibleWith, err, row.want)
		}
	}
}
