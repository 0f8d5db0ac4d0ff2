package aclcmd

import (
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Commands returns the rows of ACL and its subcommands. file is nil without an ACL file.
func Commands(file File) []dispatch.Command {
	const forAdmins, forAll = "admin noscript loading stale", "noscript loading stale"
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "acl", Group: "server", Since: "6.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Manage users and their permissions",
			},
		},
		{
			Spec: spec.Spec{
				Name: "acl|cat", Group: "server", Since: "6.0.0", Arity: -2, Flags: forAll,
				Syntax:  "[categoryname]",
				Summary: "Name the categories, or the commands in one", Cost: spec.Local,
			},
			Run: listCategory,
		},
		{
			Spec: spec.Spec{
				Name: "acl|deluser", Group: "server", Since: "6.0.0", Arity: -3, Flags: forAdmins,
				Syntax:  "username...",
				Summary: "Delete users, and end their connections", Cost: spec.AllNodes,
				Differs: "on all nodes; needs a majority",
			},
			Run: deleteUsers,
		},
		{
			Spec: spec.Spec{
				Name: "acl|dryrun", Group: "server", Since: "7.0.0", Arity: -4, Flags: forAdmins,
				Syntax:  "username command [arg...]",
				Summary: "Check whether a user may send a command", Cost: spec.Local,
			},
			Run: dryRun,
		},
		{
			Spec: spec.Spec{
				Name: "acl|genpass", Group: "server", Since: "6.0.0", Arity: -2, Flags: forAll,
				Syntax:  "[bits:int]",
				Summary: "Make a random password", Cost: spec.Local,
			},
			Run: generatePassword,
		},
		{
			Spec: spec.Spec{
				Name: "acl|getuser", Group: "server", Since: "6.0.0", Arity: 3, Flags: forAdmins,
				Syntax:  "username",
				Summary: "Describe a user", Cost: spec.Local,
			},
			Run: getUser,
		},
		{
			Spec: spec.Spec{
				Name: "acl|help", Group: "server", Since: "6.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "acl|list", Group: "server", Since: "6.0.0", Arity: 2, Flags: forAdmins,
				Summary: "Show each user as a rule line", Cost: spec.Local,
			},
			Run: listUsers,
		},
		{
			Spec: spec.Spec{
				Name: "acl|load", Group: "server", Since: "6.0.0", Arity: 2, Flags: forAdmins,
				Summary: "Replace all users with those of this node's ACL file", Cost: spec.AllNodes,
				Differs: "on all nodes; needs a majority",
			},
			Run: fileCommands{file}.load,
		},
		{
			Spec: spec.Spec{
				Name: "acl|log", Group: "server", Since: "6.0.0", Arity: -2, Flags: forAdmins,
				Syntax:  "operation=[count:int | RESET]",
				Summary: "Show or clear this node's log of denials", Cost: spec.Local,
			},
			Run: showLog,
		},
		{
			Spec: spec.Spec{
				Name: "acl|save", Group: "server", Since: "6.0.0", Arity: 2, Flags: forAdmins,
				Summary: "Write the users to this node's ACL file", Cost: spec.Local,
			},
			Run: fileCommands{file}.save,
		},
		{
			Spec: spec.Spec{
				Name: "acl|setuser", Group: "server", Since: "6.0.0", Arity: -3, Flags: forAdmins,
				Syntax:  "username [rule...]",
				Summary: "Create or change a user", Cost: spec.AllNodes,
				Differs: "on all nodes; needs a majority",
			},
			Run: setUser,
		},
		{
			Spec: spec.Spec{
				Name: "acl|users", Group: "server", Since: "6.0.0", Arity: 2, Flags: forAdmins,
				Summary: "Name the users", Cost: spec.Local,
			},
			Run: listNames,
		},
		{
			Spec: spec.Spec{
				Name: "acl|whoami", Group: "server", Since: "6.0.0", Arity: 2, Flags: forAll,
				Summary: "Name this connection's user", Cost: spec.Local,
			},
			Run: whoAmI,
		},
	}
}
