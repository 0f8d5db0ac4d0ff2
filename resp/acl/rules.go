package acl

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

// Limits of one user.
const (
	MaxNameBytes = 1024
	MaxPasswords = 256
	MaxSelectors = 256       // besides the root selector
	MaxRules     = 4096      // key patterns, channel patterns and command rules of one selector
	MaxUserBytes = 256 << 10 // of the stored form

	// MaxPatternBytes bounds a check: matching takes up to one step for each pair of a byte of
	// the pattern and a byte of the key or channel.
	MaxPatternBytes = 512
)

// separators cannot be part of a name or a pattern, as they end a word in a file.
const separators = " \t\n\v\f\r\x00"

// Parser applies rules to users. The text of its errors is fit for a reply, after "ERR ".
type Parser struct {
	// Commands are the commands that rules may name. With nil any name is accepted, which checks
	// the syntax of a file before there is a server.
	Commands *Catalog
	// AllChannels gives new users and selectors all channels: "acl-pubsub-default allchannels".
	AllChannels bool
}

// SetUser is ACL SETUSER: it returns the table with the rules applied to a user, who is created if
// need be.
func (p Parser) SetUser(t *Users, name string, rules ...string) (*Users, error) {
	u, err := p.applyRules(t.Lookup(name), name, rules)
	if err != nil {
		return nil, err
	}
	return t.With(u)
}

// applyRules returns a changed copy of a user, or a new user if old is nil.
func (p Parser) applyRules(old *User, name string, rules []string) (*User, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	joined, err := joinSelectors(rules)
	if err != nil {
		return nil, err
	}
	u := &User{name: name, selectors: []selector{p.newSelector()}}
	if old != nil {
		u = old.clone()
	}
	for _, rule := range joined {
		if err := p.applyUserRule(u, rule.text); err != nil {
			return nil, newRuleError(rule.index, rule.text, err)
		}
	}
	if len(u.seal().encoded) > MaxUserBytes {
		return nil, errLargeUser
	}
	return u, nil
}

func checkName(name string) error {
	switch {
	case strings.ContainsAny(name, separators):
		return errSpaceInName
	case name == "": // its line in a file would make the first rule the name
		return errEmptyName
	case len(name) > MaxNameBytes:
		return errLongName
	}
	return nil
}

// joinedRule is a rule, and the index of the argument in which it begins.
type joinedRule struct {
	index int
	text  string
}

// joinSelectors makes one rule of each selector that is spread over several arguments.
func joinSelectors(args []string) (rules []joinedRule, err error) {
	closes := func(arg string) bool { return strings.HasSuffix(arg, ")") }
	for i := 0; i < len(args); {
		n := 1
		if strings.HasPrefix(args[i], "(") {
			if n = slices.IndexFunc(args[i:], closes) + 1; n == 0 {
				return nil, newRuleError(i, args[i], errUnmatched)
			}
		}
		rules = append(rules, joinedRule{i, strings.Join(args[i:i+n], " ")})
		i += n
	}
	return rules, nil
}

func (p Parser) newSelector() selector { return selector{allChannels: p.AllChannels} }

func (p Parser) applyUserRule(u *User, rule string) error {
	switch lower(rule) {
	case "":
	case "on":
		u.flags |= enabled
	case "off":
		u.flags &^= enabled
	case "sanitize-payload":
		u.flags = u.flags&^skipSanitize | sanitize
	case "skip-sanitize-payload":
		u.flags = u.flags&^sanitize | skipSanitize
	case "nopass":
		u.flags, u.passwords = u.flags|noPassword, nil
	case "resetpass":
		u.flags, u.passwords = u.flags&^noPassword, nil
	case "clearselectors":
		u.selectors = u.selectors[:1]
	case "reset":
		u.flags, u.passwords, u.selectors = sanitize, nil, []selector{p.newSelector()}
	default:
		switch rule[0] {
		case '>', '<', '#', '!':
			return u.applyPasswordRule(rule[0], rule[1:])
		case '(':
			return p.addSelector(u, rule[1:len(rule)-1])
		}
		return p.applySelectorRule(&u.selectors[0], rule)
	}
	return nil
}

func (u *User) applyPasswordRule(sign byte, secret string) error {
	hash := sha256.Sum256([]byte(secret))
	if sign == '#' || sign == '!' {
		given, err := hex.DecodeString(secret)
		if err != nil || len(given) != len(hash) || secret != lower(secret) {
			return errHash
		}
		hash = PasswordHash(given)
	}
	if sign == '>' || sign == '#' {
		if u.addPassword(hash); len(u.passwords) > MaxPasswords {
			return errManyPasswords
		}
		return nil
	}
	i := slices.Index(u.passwords, hash)
	if i < 0 {
		return errNoSuchPassword
	}
	u.passwords = slices.Delete(u.passwords, i, i+1)
	return nil
}

// addSelector adds the selector whose rules stood between parentheses. They may be quoted, as the
// arguments of an inline command.
func (p Parser) addSelector(u *User, text string) error {
	rules, ok := proto.SplitLine([]byte(text))
	switch {
	case !ok:
		return errSyntax
	case len(u.selectors) > MaxSelectors:
		return errManySelectors
	}
	s := p.newSelector()
	for _, rule := range rules {
		if err := p.applySelectorRule(&s, string(rule)); err != nil {
			return err
		}
	}
	u.selectors = append(u.selectors, s)
	return nil
}

func (p Parser) applySelectorRule(s *selector, rule string) (err error) {
	switch lower(rule) {
	case "":
		return errSyntax
	case "allkeys", "~*":
		s.allKeys, s.keys = true, nil
	case "resetkeys":
		s.allKeys, s.keys = false, nil
	case "allchannels", "&*":
		s.allChannels, s.channels = true, nil
	case "resetchannels":
		s.allChannels, s.channels = false, nil
	case "allcommands", "+@all":
		s.commands = commandRules{all: true}
	case "nocommands", "-@all":
		s.commands = commandRules{}
	case "alldbs": // Valkey's word for what every selector has
	case "resetdbs":
		return errDatabases
	default:
		if strings.HasPrefix(lower(rule), "db=") {
			return errDatabases
		}
		switch rule[0] {
		case '~', '%':
			err = s.addKeyPattern(rule)
		case '&':
			err = s.addChannelPattern(rule[1:])
		case '+', '-':
			err = p.addCommandRule(&s.commands, commandRule{rule[0] == '+', rule[1:]})
		default:
			err = errSyntax
		}
	}
	if err == nil && len(s.keys)+len(s.channels)+len(s.commands.rules) > MaxRules {
		return errManyRules
	}
	return err
}

func (s *selector) addKeyPattern(rule string) error {
	if s.allKeys {
		return errAfterAllKeys
	}
	prefix, pattern, _ := strings.Cut(rule, "~")
	var gives permission
	switch lower(prefix) {
	case "%r":
		gives = mayRead
	case "%w":
		gives = mayWrite
	case "", "%rw", "%wr":
		gives = mayRead | mayWrite
	}
	if gives == 0 {
		return errSyntax
	}
	if err := checkPattern(pattern); err != nil {
		return err
	}
	if i := slices.IndexFunc(s.keys, func(k keyPattern) bool { return string(k.pattern) == pattern }); i >= 0 {
		s.keys[i].gives |= gives
	} else {
		s.keys = append(s.keys, keyPattern{[]byte(pattern), gives})
	}
	return nil
}

func (s *selector) addChannelPattern(pattern string) error {
	if s.allChannels {
		return errAfterAllChannels
	}
	if err := checkPattern(pattern); err != nil {
		return err
	}
	if !slices.ContainsFunc(s.channels, func(old []byte) bool { return string(old) == pattern }) {
		s.channels = append(s.channels, []byte(pattern))
	}
	return nil
}

func checkPattern(pattern string) error {
	switch {
	case strings.ContainsAny(pattern, separators):
		return errSyntax
	case len(pattern) > MaxPatternBytes:
		return errLongPattern
	}
	return nil
}

func (p Parser) addCommandRule(c *commandRules, rule commandRule) (err error) {
	if name, isCategory := strings.CutPrefix(lower(rule.name), "@"); isCategory {
		category := categoryNamed(name)
		if category == 0 && !slices.Contains(foreignCategories, name) {
			return errUnknownName
		}
		if p.Commands != nil {
			c.dropCategory(category, p.Commands)
		}
		rule.name = "@" + name
	} else if rule.name, err = p.resolveCommand(rule); err != nil {
		return err
	}
	c.add(rule)
	return nil
}

// resolveCommand returns the name under which a rule about one command is kept.
func (p Parser) resolveCommand(rule commandRule) (string, error) {
	full := lower(rule.name)
	if p.Commands == nil && full != "" && !strings.ContainsAny(full, separators) {
		return full, nil
	}
	bar := strings.LastIndexByte(full, '|')
	switch {
	case p.Commands == nil:
		return "", errUnknownName
	case p.Commands.byName[full] != nil, isForeignCommand(full):
		return full, nil
	case bar < 0 || !rule.allow:
		return "", errUnknownName
	}
	switch cmd, arg := p.Commands.byName[full[:bar]], rule.name[bar+1:]; {
	case cmd == nil:
		return "", errUnknownName
	case cmd.container != nil:
		return "", errSubcommandArg
	case arg == "":
		return "", errSyntax
	case cmd.info.HasSubcommands:
		return "", errUnknownName
	case strings.ContainsAny(arg, separators):
		return "", errSyntax
	default:
		return cmd.info.Name + "|" + arg, nil
	}
}
