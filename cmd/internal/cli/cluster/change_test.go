package cluster

import (
	"fmt"
	"testing"
)

// `kubectl exec POD -- dynaring cluster set OTHER --weight 2` must not give OTHER the zone of POD.
func TestSetIgnoresTheNodesOwnZone(t *testing.T) {
	t.Setenv("DYNARING_ZONE", "own")
	t.Setenv("DYNARING_FORCE", "true")
	set := commands{}.membersCommands()[3]
	if err := set.Parse([]string{"n2", "--weight", "2"}); err != nil {
		t.Fatal(err)
	}
	words, _, err := change{name: "set", args: []string{"NAME"}}.words(set.FlagSet, set.FlagSet.Args())
	if got := fmt.Sprint(words); err != nil || got != "[SET n2 FORCE WEIGHT 2]" {
		t.Errorf("%s, %v", got, err)
	}
}
