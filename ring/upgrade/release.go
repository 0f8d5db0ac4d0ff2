package upgrade

import (
	"fmt"
	"regexp"

	"github.com/dynaring/dynaring/storage"
)

// The release that speaks [peer.Newest], and the one that speaks [peer.Oldest]. A patch release changes
// neither protocol nor format, so they have no patch number.
const (
	ThisRelease     = "0.16"
	PreviousRelease = "0.15"
)

// PreviousFormat is the newest format that the previous release opens. It is below [storage.Format] only if this
// release stores new bytes.
const PreviousFormat = storage.FormatStrictKeys - 1

var versionSyntax = regexp.MustCompile(`^v?(\d+\.\d+)(\.\d+([+-].+)?)?$`)

// ReleaseOf returns the release of a version, such as 0.13 of 0.13.0+a34e1ada; "" if it names none.
func ReleaseOf(version string) string {
	if parts := versionSyntax.FindStringSubmatch(version); parts != nil {
		return parts[1]
	}
	return ""
}

// CheckCompatibleWith returns what is wrong with a value of --compatible-with. This release is a valid
// one, which holds nothing back, so that the flag can be set before the next release is installed.
func CheckCompatibleWith(version string) error {
	if release := ReleaseOf(version); version == "" || release == PreviousRelease || release == ThisRelease {
		return nil
	}
	return fmt.Errorf("--compatible-with %q: give %s, the only earlier release that this one works with, or remove the setting", version, PreviousRelease)
}
