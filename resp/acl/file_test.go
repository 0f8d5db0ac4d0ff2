package acl

import (
	"errors"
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

func TestRulesOfNewerServers(t *testing.T) {
	t.Parallel()
	const foreign = "+@json -@search +ft.search +vadd -commandlog|reset"
	users, err := testParser.ParseLines(SplitLines("f", "user u on alldbs -@all +get "+foreign+" (ALLDBS +get)"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := testCatalog.FormatLine(users.Lookup("u")), "user u on resetchannels -@all +get "+foreign+" (resetchannels -@all +get)"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	checkListLoads(t, users, testParser)
	for rule, want := range map[string]error{
		"db=0,1": errDatabases, "resetdbs": errDatabases, "(DB=1 +get)": errDatabases, "-flushal": errUnknownName, "-@jsno": errUnknownName,
	} {
		if _, err := testParser.ParseLines(SplitLines("f", "user u "+rule)); !errors.Is(err, want) {
			t.Errorf("%s: got %v", rule, err)
		}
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
