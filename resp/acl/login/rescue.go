package login

import "github.com/dynaring/dynaring/resp/acl"

// RescueUser is the name under which an operator who is locked out logs in at one node.
const RescueUser = "rescue"

// SetRescuePassword lets RescueUser log in with a password and do everything; "" ends that, and
// those logins. The user is in no table of users, so no command lists, changes or saves it, no
// certificate names it, and a user of the cluster with that name gains nothing.
func (a *Authenticator) SetRescuePassword(password string) error {
	var user *acl.User
	if password != "" {
		users, err := acl.Parser{}.SetUser(acl.Initial(), RescueUser, "on", "~*", "&*", "+@all")
		if err != nil {
			return err
		}
		user = users.Lookup(RescueUser).WithPassword(password)
	}
	a.refreshing.Lock()
	defer a.refreshing.Unlock()
	if t := *a.Current(); !t.rescue.Equal(user) {
		t.rescue = user
		a.table.Store(&t)
	}
	return nil
}
