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
		c := nodeWithFormat(t, row.format)
		c.CompatibleWith = row.compatibleWith
		if err := checkDataDir(c, previous, false); !errors.Is(err, row.want) {
			t.Errorf("format %d with --compatible-with %q: %v, want %v", row.format, row.compatibleWith, err, row.want)
		}
	}
}

func TestCheckRefusesToSkipARelease(t *testing.T) {
	t.Parallel()
	const previous = storage.Format - 1
	seeds := []string{"127.0.0.1:7379"}
	for _, row := range []struct {
		format  int
		join    []string
		rolling bool
		want    error
	}{
		{previous - 1, seeds, true, errTooOldForRolling},
		{previous - 1, seeds, false, nil},
		{previous - 1, nil, true, nil},
		{previous, seeds, true, nil},
		{storage.Format, seeds, true, nil},
	} {
		c := nodeWithFormat(t, row.format)
		c.Join = row.join
		if err := checkDataDir(c, previous, row.rolling); !errors.Is(err, row.want) {
			t.Errorf("format %d with --join %v and --rolling=%t: %v, want %v", row.format, row.join, row.rolling, err, row.want)
		}
	}
}

func nodeWithFormat(t *testing.T, format int) config.Config {
	c := config.Default()
	c.DataDir = t.TempDir()
	marker := fmt.Appendf(nil, "dynaring data directory, format %d\n", format)
	if err := os.WriteFile(filepath.Join(c.DataDir, "DYNARING"), marker, 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}
