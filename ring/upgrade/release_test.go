package upgrade

import (
	"strings"
	"testing"
)

func TestCheckCompatibleWith(t *testing.T) {
	t.Parallel()
	for _, good := range []string{"", PreviousRelease, PreviousRelease + ".0", "v" + PreviousRelease + ".2+a34e1ada", ThisRelease} {
		if err := CheckCompatibleWith(good); err != nil {
			t.Error(err)
		}
	}
	for _, bad := range []string{"0.12", "99.0", "8", "true", " ", PreviousRelease + "0", PreviousRelease + ".", PreviousRelease + ".x"} {
		if err := CheckCompatibleWith(bad); err == nil || !strings.Contains(err.Error(), "give "+PreviousRelease) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
