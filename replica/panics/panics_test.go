package panics

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func newLogged() (*Guard, *strings.Builder) {
	log := new(strings.Builder)
	return NewGuard("n1", slog.New(slog.NewTextHandler(log, nil))), log
}

func firstBug()  { panic("first") }
func secondBug() { panic("second") }

func TestEachBugIsLoggedOnceAndCountedAlways(t *testing.T) {
	g, log := newLogged()
	for _, bug := range []func(){firstBug, firstBug, secondBug, firstBug} {
		if err := g.Catch(bug); !errors.Is(err, ErrContained) || !strings.Contains(err.Error(), "n1") {
			t.Errorf("Catch returns %v", err)
		}
	}
	if err := g.Catch(func() {}); err != nil || g.Count() != 4 {
		t.Errorf("without a panic: %v, and %d are counted", err, g.Count())
	}
	for _, frame := range []string{"panics.firstBug", "panics.secondBug"} {
		if n := strings.Count(log.String(), frame); n != 1 {
			t.Errorf("%s is in %d stacks:\n%s", frame, n, log)
		}
	}
}

func TestGroupBringsAPanicBackWithItsStack(t *testing.T) {
	g, log := newLogged()
	finished := false
	err := g.Catch(func() {
		var group Group
		defer group.Wait()
		group.Go(firstBug)
		group.Go(func() { finished = true })
	})
	if err == nil || !finished || g.Count() != 1 || !strings.Contains(log.String(), "panics.firstBug") {
		t.Errorf("%v, finished: %v, %d counted, log:\n%s", err, finished, g.Count(), log)
	}
}

func TestWhatIsNotContained(t *testing.T) {
	g, _ := newLogged()
	for name, f := range map[string]func(){
		"without a guard": func() { (*Guard)(nil).Catch(firstBug) },
		"escalated": func() {
			g.Catch(func() {
				defer Escalate()
				g.Catch(func() {
					defer Escalate()
					firstBug()
				})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				if recover() == nil || g.Count() != 0 {
					t.Error("the panic was contained")
				}
			}()
			f()
		})
	}
}
