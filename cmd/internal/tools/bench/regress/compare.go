package regress

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// Compare compares o.Binary with the older o.Beside, each a program or a commit. It fails if the new one is
// worse, or if a case cannot be run. o.Only is a list of parts of the cases' names.
func Compare(ctx context.Context, o measure.Options) error {
	if len(o.Beside) != 1 {
		return errors.New("-regress needs the older program or commit, as -beside")
	}
	commands, tools, err := suite.Choose(o.Rows)
	if err != nil {
		return err
	}
	chosen, err := choose(scenarios(commands, tools), o.Only)
	if err != nil {
		return err
	}
	programs := [2]string{o.Beside[0], o.Binary}
	for i, name := range programs {
		if _, notProgram := exec.LookPath(name); notProgram != nil {
			if programs[i], err = launch.BuildCommit(".", name); err != nil {
				return errors.Join(notProgram, err)
			}
		}
	}
	var findings []string
	for _, s := range chosen {
		found, err := s.compare(ctx, o, programs)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			found = []string{fmt.Sprintf("%s: not compared: %v", s.name, err)}
		}
		findings = append(findings, found...)
	}
	if len(findings) > 0 {
		return fmt.Errorf("from %s to %s:\n%s", o.Beside[0], o.Binary, strings.Join(findings, "\n"))
	}
	fmt.Printf("Nothing is worse in %s than in %s.\n", o.Binary, o.Beside[0])
	return nil
}

// choose returns the scenarios whose names contain any part of a list.
func choose(all []scenario, list string) ([]scenario, error) {
	var names []string
	parts := strings.Split(list, ",")
	chosen := slices.DeleteFunc(all, func(s scenario) bool {
		names = append(names, s.name)
		return len(s.steps) == 0 || !slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(s.name, part) })
	})
	for _, part := range parts {
		if all := strings.Join(names, ", "); !strings.Contains(all, part) {
			return nil, fmt.Errorf("no case is called %q: there are %s", part, all)
		}
	}
	return chosen, nil
}

// compare runs the scenario on both programs, and repeats the steps that look worse.
// It prints the figures, and returns the regressions.
func (s scenario) compare(ctx context.Context, o measure.Options, programs [2]string) (found []string, err error) {
	if s.ofSuite {
		o.Clients, o.Spread, o.Rounds = rowClients, true, o.Rounds+rowRounds
		if o.TLS, err = system.MakeCertificate(ctx, o); err != nil {
			return nil, err
		}
	}
	all, began := make([]turns, len(s.steps)), time.Now()
	for round := range o.Rounds {
		err := s.withHosts(ctx, func(ctx context.Context, hosts []*netlab.Host) error {
			return s.runRound(ctx, o, hosts, programs, round, all)
		})
		if err != nil {
			return nil, err
		}
		if !s.mayBeWorse(all) {
			break
		}
	}
	table := [][]string{{fmt.Sprintf("%s, in %.0f s", s.name, time.Since(began).Seconds()), "rounds"}}
	for _, figure := range figures {
		table[0] = append(table[0], figure.name)
	}
	for i, t := range all {
		table = append(table, append([]string{s.steps[i].name, fmt.Sprint(len(t[0]))}, t.row()...))
		if worse := t.regressions(); worse != nil {
			found = append(found, fmt.Sprintf("%s, %s: %s", s.name, s.steps[i].name, strings.Join(worse, "; ")))
		}
	}
	o.PrintTable(table)
	fmt.Println()
	return found, nil
}

func (s scenario) mayBeWorse(all []turns) bool {
	return slices.ContainsFunc(all, func(t turns) bool { return t.regressions() != nil })
}
