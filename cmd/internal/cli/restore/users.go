package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/cmd/internal/cli/progress"
	"github.com/dynaring/dynaring/resp/acl"
)

var (
	errUserExists = errors.New("it exists with other passwords or rules: --replace overwrites it")
	errOwnUser    = errors.New("you are logged in as this user, and it has other passwords or rules in the backup: " +
		"--replace overwrites it, and may lock you out")
	errNoPassword = errors.New("it needs NO PASSWORD in the backup")
)

// clusterUsers are the users that the cluster has now.
type clusterUsers struct {
	users     *acl.Users
	commands  *acl.Catalog
	connected string // the user that this command has logged in as
}

// restoreUsers creates the users of the backup, and deletes none. The operator's own user comes
// last, because it may lose the permission to go on.
func (j *job) restoreUsers(ctx context.Context) error {
	if j.encodedUsers == nil {
		return errNoUsers
	}
	saved, err := acl.Decode(j.encodedUsers, acl.Initial())
	if err != nil {
		return err
	}
	client := j.target.Client(replyTimeout)
	defer client.Close()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	now, err := readUsers(ctx, client)
	if err != nil {
		return j.target.Explain(err)
	}
	users := slices.DeleteFunc(slices.Collect(saved.All()), func(u *acl.User) bool { return u.Name() == now.connected })
	if own := saved.Lookup(now.connected); own != nil {
		users = append(users, own)
	}
	for _, u := range users {
		switch err := j.restoreUser(ctx, client, now, u); {
		case err == nil:
			j.report.users++
		case err == errUserExists || err == errOwnUser || errors.Is(err, errNoPassword) || !loader.IsTransient(err):
			j.report.failedUsers++
			j.meter.Printf("not restored: the user %s: %v", progress.Quote(u.Name()), err)
		default:
			return j.target.Explain(err)
		}
	}
	return nil
}

func (j *job) restoreUser(ctx context.Context, client *redis.Client, now *clusterUsers, u *acl.User) error {
	old, own := now.users.Lookup(u.Name()), u.Name() == now.connected
	switch {
	case old == nil:
	case now.formatLine(old) == now.formatLine(u):
		return nil
	case u.Name() == acl.DefaultName && isOpen(u) && !isOpen(old):
		return fmt.Errorf("%w; to give it the backup's rules, run %s", errNoPassword, formatSetUser(u))
	case !j.replace && own:
		return errOwnUser
	case !j.replace:
		return errUserExists
	case isOpen(u) && !isOpen(old):
		j.report.notef("the user %s needs NO PASSWORD, as in the backup", progress.Quote(u.Name()))
	case own:
		j.report.notef("your own user %s gets the passwords and rules of the backup: if that locks you out, "+
			"start a node with --rescue-password", progress.Quote(u.Name()))
	}
	if j.dryRun {
		return nil
	}
	return client.ACLSetUser(ctx, u.Name(), u.Rules()...).Err()
}

// isOpen reports whether anybody can log in as a user.
func isOpen(u *acl.User) bool { return u.Enabled() && u.NoPassword() }

// formatSetUser returns the line for redis-cli that creates an open user, but with a password.
func formatSetUser(u *acl.User) string {
	words := []string{"ACL", "SETUSER", u.Name()}
	for _, rule := range u.Rules() {
		switch {
		case rule == "nopass":
			rule = ">YOUR-PASSWORD"
		case strings.ContainsAny(rule, ` "'`):
			rule = strconv.Quote(rule)
		}
		words = append(words, rule)
	}
	return strings.Join(words, " ")
}

// formatLine describes a user in a form that equal permissions share. The flags about payloads
// have no effect, and no rule removes them.
func (c *clusterUsers) formatLine(u *acl.User) string {
	return strings.NewReplacer(" sanitize-payload", "", " skip-sanitize-payload", "").Replace(c.commands.FormatLine(u))
}

func readUsers(ctx context.Context, client *redis.Client) (*clusterUsers, error) {
	commands, err := listCommands(ctx, client)
	if err != nil {
		return nil, err
	}
	c := &clusterUsers{commands: acl.NewCatalog()}
	for _, info := range commands {
		c.commands.Add(info, nil)
	}
	if c.connected, err = client.Do(ctx, "acl", "whoami").Text(); err != nil {
		return nil, err
	}
	lines, err := client.ACLList(ctx).Result()
	if err != nil {
		return nil, err
	}
	if c.users, err = (acl.Parser{}).ParseLines(acl.SplitLines("ACL LIST", strings.Join(lines, "\n"))); err != nil {
		return nil, fmt.Errorf("the users cannot be compared: %w", err)
	}
	return c, nil
}
