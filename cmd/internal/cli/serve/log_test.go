package serve

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
)

func TestLogHidesUserData(t *testing.T) {
	t.Parallel()
	damaged := storage.DamagedRow(rowkey.AppendCell(nil, 7, 0, []byte(`card:"4111\`)), 1, "checksum mismatch")
	for value, shows := range map[string]bool{"YES": false, "no": true} {
		var s settings.Settings
		s.Node.RedisConfig = []admin.Parameter{{Name: admin.HideUserDataName, Value: value}}
		var out strings.Builder
		newLogger(&out, s.Process()).With("first", damaged).Error(damaged.Error(), "err", damaged)
		if got := out.String(); strings.Contains(got, "4111") != shows || strings.Count(got, "slot 7") != 3 {
			t.Errorf("with %s, the log says: %s", value, got)
		}
	}
}
