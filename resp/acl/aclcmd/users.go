package aclcmd

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
)

func setUser(c *dispatch.Caller, args [][]byte) any {
	p := acl.Parser{Commands: c.Server.Table.Catalog, AllChannels: c.Server.Settings().AllChannels}
	name, rules := string(args[2]), asStrings(args[3:])
	err := c.ChangeUsers(args, func(old *acl.Users) (*acl.Users, error) {
		changed, err := p.SetUser(old, name, rules...)
		if err != nil {
			return nil, dispatch.Refusal{Err: err}
		}
		if slices.ContainsFunc(rules, removesOnePassword) && locksOut(old, changed, c.Server.Settings().Password) {
			return nil, errLastPassword
		}
		return changed, nil
	})
	if err != nil {
		return err
	}
	if t := c.Server.Logins.Refresh(); name == acl.DefaultName && slices.ContainsFunc(rules, removesPassword) &&
		t.HasOwnPassword() && t.Default().Enabled() {
		c.Server.Log.Warn("ACL SETUSER default does not remove --requirepass until the upgrade is complete: " +
			"change that setting at every node, or turn the default user off")
	}
	return proto.OK
}

const errLastPassword = command.Fault("ERR this is requirepass, and the last password of the user default: without it, no client could log in. " +
	"Replace it with CONFIG SET requirepass, or turn the user off")

// locksOut reports whether a change takes requirepass from the default user, and leaves it no way to log in.
func locksOut(old, changed *acl.Users, requirePass string) bool {
	u := changed.Default()
	return requirePass != "" && slices.Contains(old.Default().Passwords(), acl.HashPassword(requirePass)) &&
		u.Enabled() && !u.NoPassword() && len(u.Passwords()) == 0
}

func removesOnePassword(rule string) bool {
	return strings.HasPrefix(rule, "<") || strings.HasPrefix(rule, "!")
}

// removesPassword reports whether a rule takes passwords from a user.
func removesPassword(rule string) bool {
	return removesOnePassword(rule) || slices.Contains([]string{"nopass", "resetpass", "reset"}, strings.ToLower(rule))
}

// deleteUsers asks the majority even for a user whom this node does not know: another node may
// just have created that user.
func deleteUsers(c *dispatch.Caller, args [][]byte) any {
	names, deleted := asStrings(args[2:]), 0
	if slices.Contains(names, acl.DefaultName) {
		return dispatch.Refusal{Err: acl.ErrRemoveDefault}
	}
	err := c.ChangeUsers(args, func(old *acl.Users) (*acl.Users, error) {
		changed, err := old.Without(names...)
		if err == nil {
			deleted = old.Len() - changed.Len()
		}
		return changed, err
	})
	if err != nil {
		return err
	}
	return deleted
}

func asStrings(args [][]byte) []string {
	all := make([]string, len(args))
	for i, arg := range args {
		all[i] = string(arg)
	}
	return all
}

func getUser(c *dispatch.Caller, args [][]byte) any {
	u := c.Server.Logins.Users().Lookup(string(args[2]))
	if u == nil {
		return nil
	}
	d := c.Server.Table.Catalog.Describe(u)
	flags, selectors := proto.Set{}, []any{}
	for _, flag := range d.Flags {
		flags = append(flags, flag)
	}
	for _, s := range d.Selectors[1:] {
		selectors = append(selectors, selectorFields(s))
	}
	return slices.Concat(proto.Map{"flags", flags, "passwords", d.Passwords},
		selectorFields(d.Selectors[0]), proto.Map{"selectors", selectors})
}

func selectorFields(s acl.SelectorDescription) proto.Map {
	return proto.Map{
		"commands", strings.Join(s.Commands, " "),
		"keys", strings.Join(s.Keys, " "),
		"channels", strings.Join(s.Channels, " "),
	}
}

func listUsers(c *dispatch.Caller, _ [][]byte) any {
	var lines []string
	for u := range c.Server.Logins.Users().All() {
		lines = append(lines, c.Server.Table.Catalog.FormatLine(u))
	}
	return lines
}

func listNames(c *dispatch.Caller, _ [][]byte) any {
	var names []string
	for u := range c.Server.Logins.Users().All() {
		names = append(names, u.Name())
	}
	return names
}

func whoAmI(c *dispatch.Caller, _ [][]byte) any { return c.Session.User.Name() }

// dryRun answers whether a user may send a command. A denial is a string and no error, and does
// not go to ACL LOG.
func dryRun(c *dispatch.Caller, args [][]byte) any {
	name, args := args[2], args[3:]
	u, r := c.Server.Logins.Users().Lookup(string(name)), c.Server.Table.Find(args)
	switch {
	case u == nil:
		return command.Fault(fmt.Sprintf("ERR User '%s' not found", command.Quote(name)))
	case r == nil:
		return command.Fault(fmt.Sprintf("ERR Command '%s' not found", command.Quote(args[0])))
	case !r.Takes(len(args)):
		return command.ErrArity(r.Name)
	}
	v, verb := u.Check(r.Permission, args), "access"
	switch v.Reason {
	case acl.Allowed:
		return proto.OK
	case acl.DeniedCommand:
		verb = "run"
	}
	object, _, _ := strings.Cut(v.Object(r.Permission, args), "\x00")
	return fmt.Sprintf("This user has no permissions to %s the '%s' %v", verb, object, v.Reason)
}

// listCategory answers the categories, or the commands of one category.
func listCategory(c *dispatch.Caller, args [][]byte) any {
	switch {
	case len(args) == 2:
		return spec.Categories()
	case len(args) > 3:
		return dispatch.ErrSubcommand(args)
	}
	category := strings.ToLower(string(args[2]))
	if !slices.Contains(spec.Categories(), category) {
		return command.Fault(fmt.Sprintf("ERR Unknown category '%s'", dispatch.Quote(args[2], dispatch.MaxQuoted)))
	}
	names := []string{}
	for r := range c.Server.Table.All() {
		if r.InCategory("@" + category) {
			names = append(names, r.Name)
		}
	}
	return names
}

const errGenPass = command.Fault("ERR ACL GENPASS argument must be the number of bits for the output password, " +
	"a positive number up to 4096")

// generatePassword answers random bits in hex, 256 by default.
func generatePassword(_ *dispatch.Caller, args [][]byte) any {
	const byDefault, most, perDigit = 256, 4096, 4
	bits, err := dispatch.OptionalNumber(args, byDefault)
	if err != nil {
		return err
	}
	if bits < 1 || bits > most {
		return errGenPass
	}
	digits := int(bits+perDigit-1) / perDigit
	secret := make([]byte, (digits+1)/2)
	rand.Read(secret) // never fails
	return hex.EncodeToString(secret)[:digits]
}
