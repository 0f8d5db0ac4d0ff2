package admin

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
)

// There is one user, who may do everything.
const theUser, allKeys, allChannels, allCommands = "default", "~*", "&*", "+@all"

// categories are the ACL categories, in Redis's order.
var categories = spec.Categories()

// Faults of the ACL commands.
const (
	errOneUser = fault("ERR there is one user, default, who may do everything: CONFIG SET requirepass sets its password")
	errACLFile = fault("ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command " +
		"and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")
	errGenPass    = fault("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
	errDeleteUser = fault("ERR The 'default' user cannot be removed")
)

// passwordHashes returns the hash of the user's password, if there is one.
func (a *Admin) passwordHashes() []string {
	password := a.config.now.Load().Password
	if password == "" {
		return []string{}
	}
	sum := sha256.Sum256([]byte(password))
	return []string{hex.EncodeToString(sum[:])}
}

func (a *Admin) aclList(*dispatch.Caller, [][]byte) any {
	secret := "nopass"
	if h := a.passwordHashes(); len(h) > 0 {
		secret = "#" + h[0]
	}
	return []string{fmt.Sprintf("user %s on %s %s %s %s", theUser, secret, allKeys, allChannels, allCommands)}
}

func (a *Admin) aclGetUser(_ *dispatch.Caller, args [][]byte) any {
	if string(args[2]) != theUser {
		return nil
	}
	hashes, flags := a.passwordHashes(), proto.Set{"on"}
	if len(hashes) == 0 {
		flags = append(flags, "nopass")
	}
	return proto.Map{"flags", flags, "passwords", hashes, "commands", allCommands, "keys", allKeys, "channels", allChannels, "selectors", []any{}}
}

// aclCat answers the categories, or the commands of one category.
func aclCat(c *dispatch.Caller, args [][]byte) any {
	switch len(args) {
	case 2:
		return categories
	case 3:
	default:
		return dispatch.ErrSubcommand(args)
	}
	category := strings.ToLower(string(args[2]))
	if !slices.Contains(categories, category) {
		return faultf("ERR Unknown category '%s'", quote(args[2]))
	}
	names := []string{}
	for _, known := range c.Server.Commands() {
		if slices.Contains(known.Categories, "@"+category) {
			names = append(names, known.Name)
		}
	}
	return names
}

// aclGenPass answers random bits in hex, 256 by default.
func aclGenPass(_ *dispatch.Caller, args [][]byte) any {
	const byDefault, most, perDigit = 256, 4096, 4
	bits, err := optionalNumber(args, byDefault)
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

// aclDryRun answers whether the user may send a command, without carrying it out.
func aclDryRun(c *dispatch.Caller, args [][]byte) any {
	if string(args[2]) != theUser {
		return faultf("ERR User '%s' not found", command.Quote(args[2]))
	}
	known := c.Server.Find(args[3:])
	switch {
	case known == nil:
		return faultf("ERR Command '%s' not found", command.Quote(args[3]))
	case !command.Takes(known.Arity, len(args)-3):
		return command.ErrArity(known.Name)
	}
	return proto.OK
}

func aclDelUser(_ *dispatch.Caller, args [][]byte) any {
	for _, name := range args[2:] {
		if string(name) == theUser {
			return errDeleteUser
		}
	}
	return 0
}

// aclLog answers the latest failed authentications, ten by default.
func (a *Admin) aclLog(c *dispatch.Caller, args [][]byte) any {
	const byDefault = 10
	if len(args) == 3 && command.Is(args[2], "RESET") {
		c.Server.Denials.Reset()
		return proto.OK
	}
	n, err := optionalNumber(args, byDefault)
	if err != nil {
		return err
	}
	entries, now := []any{}, a.opts.Now().UnixMilli()
	for _, e := range c.Server.Denials.Latest(max(n, 0)) {
		entries = append(entries, proto.Map{
			"count", e.Count, "reason", e.Reason.String(), "context", string(e.Context), "object", e.Object, "username", e.User,
			"age-seconds", float64(now-e.At) / float64(time.Second/time.Millisecond), "client-info", e.ClientInfo,
		})
	}
	return entries
}
