package report

import (
	"slices"
	"strings"
)

// addUserFiles adds the members whose files of users are not in force. Members with the same reason
// are one finding.
func (s Status) addUserFiles(out *Findings) {
	var told []string
	for _, m := range s.Members {
		why := m.UsersFile
		if why == "" || slices.Contains(told, why) {
			continue
		}
		told = append(told, why)
		names := strings.Join(s.membersWhere(func(other Member) bool { return other.UsersFile == why }), ", ")
		if m.UsersFileDue {
			out.wait("the ACL file at %s is not applied yet", names).advise("%s", why)
			continue
		}
		out.do("the ACL file at %s is not applied", names).advise("%s. The log of %s names the users that differ. "+
			"If the file is right, run ACL LOAD there, which replaces all users; "+
			"if the cluster is, correct the file and restart, or run ACL SAVE", why, m.Name)
	}
}
