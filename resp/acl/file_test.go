package acl

import (
	"testing"

	"pgregory.net/rapid"
)

func TestListLoadsAgain(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		users, _ := drawTable(t)
		checkListLoads(t, users, Parser{testCatalog, rapid.Bool().Draw(t, "all channels when loading")})
	})
}

func TestParseLines(t *testing.T) {
	t.Parallel()
	users, err := testParser.ParseLines(SplitLines("f", "# comment\r\n\r\n  USER\tu  on >a (+get\t~a)\r\nuser v"))
	want := "user default on nopass ~* &* +@all\n" +
		"user u on #" + hashOfA + " resetchannels -@all (~a resetchannels -@all +get)\n" +
		"user v off resetchannels -@all"
	if err != nil || fileOf(users) != want {
		t.Fatalf("got %v, %v", users, err)
	}
	// A line for the default user begins with nothing, as any other.
	users, err = testParser.ParseLines(SplitLines("f", "user default on +get"))
	if err != nil || fileOf(users) != "user default on resetchannels -@all +get" {
		t.Errorf("got %v, %v", users, err)
	}
}

func TestErrorsNameTheirLines(t *testing.T) {
	t.Parallel()
	_, err := testParser.ParseLines(SplitLines("users.acl", "user a\n\nuser a\nusr b\nuser c on +gte\nuser d (~a +get) allkey\nuser e (~a"))
	want := `users.acl:3: Duplicate user 'a' found, first defined at users.acl:1
users.acl:4: the line should start with user keyword followed by the username
users.acl:5: user 'c': Error in applying operation '+gte': Unknown command or category name in ACL
users.acl:6: user 'd', rule 3: Syntax error
users.acl:7: user 'e', rule 1: Unmatched parenthesis in acl selector`
	if err == nil || err.Error() != want {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
}
