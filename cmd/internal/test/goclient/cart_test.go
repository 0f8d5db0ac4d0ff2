package goclient

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

var languages = []string{"Go", "Python"}

// cart is the example program, as a client of a cluster's first node.
type cart struct {
	cluster
	command []string
}

func newCart(t *testing.T, c cluster, language string) cart {
	if language == "Python" {
		python, err := filepath.Abs(root + "/bin/clients/py/bin/python")
		must(t, err)
		return cart{c, []string{testenv.Program{Name: python, Probe: []string{"-c", "import redis"}}.Need(t), root + "/siblings/examples/cart.py"}}
	}
	program, err := buildCart()
	must(t, err)
	return cart{c, []string{program}}
}

// check runs a command, and returns nil if it prints want. After "! ", want is a part of what it prints as it fails.
func (c cart) check(args, want string) error {
	cmd := exec.Command(c.command[0], slices.Concat(c.command[1:], strings.Fields(args))...)
	cmd.Env = append(os.Environ(), fmt.Sprintf("REDIS_URL=redis://:%s@%s", password, c.nodes[0].addr(0)))
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	var err error
	if c.from == nil {
		err = cmd.Run()
	} else {
		err = c.from.Run(cmd, func(error) {})
	}
	got := strings.TrimSpace(output.String())
	if part, fails := strings.CutPrefix(want, "! "); fails && err != nil && strings.Contains(got, part) || err == nil && got == want {
		return nil
	}
	return fmt.Errorf("%s prints %q (%v), want %q", args, got, err, want)
}

func testCart(t *testing.T, program cart, customer string) {
	own := strings.NewReplacer("ann", customer, "milk", "milk-"+customer)
	// A reservation of an order that has not seen the sale, as an uncertain write leaves it.
	surfaced := `{"supply":2,"claims":{"o1":{"customer":"ann","quantity":2,"sold":true},"o2":{"customer":"ann","quantity":1,"until":9000000000000}}}`
	run := func(steps ...[2]string) {
		for _, step := range steps {
			must(t, program.check(own.Replace(step[0]), own.Replace(step[1])))
		}
	}
	run([][2]string{
		{"put ann milk 2", ""},
		{"put ann tea 0", "! from 1 to 1000"},
		{"put ann tea 1", ""},
		{"supply milk 2", ""},
		{"checkout ann o1 milk=2 tea=1", "! tea: sold out"},
		{"checkout ann o2 milk=3", "! milk: sold out"},
		{"show ann", "milk=2\ntea=1"},
		{"checkout ann o3 milk=2", "o3 is confirmed"},
		{"checkout ann o3 milk=2", "o3 is confirmed"},
		{"checkout ann o3 milk=1", "! milk: another order has this ID"},
		{"checkout bob o3 milk=2", "! milk: another order has this ID"},
		{"checkout ann o1 milk=1", "! milk: sold out"},
		{"show ann", "tea=1"},
	}...)
	program.do(t, "SET", own.Replace("stock:milk"), own.Replace(surfaced))
	run([][2]string{
		{"checkout ann o1 milk=2", "o1 is confirmed"},
		{"checkout ann o2 milk=1", "! milk: sold out"},
		{"supply milk 3", ""},
		{"checkout ann o4 milk=1", "o4 is confirmed"},
		{"supply milk 4", ""},
	}...)
	program.do(t, "CONFIG", "SET", "strict-prefixes", "lock:")
	defer program.do(t, "CONFIG", "SET", "strict-prefixes", "stock:")
	run([][2]string{
		{"supply milk 5", "! add stock: to the cluster's strict-prefixes"},
		{"checkout ann o5 milk=1", "! add stock: to the cluster's strict-prefixes"},
	}...)
}

// The guide's excerpts are those of the programs that are tested.
func TestGuideQuotesTheCart(t *testing.T) {
	t.Parallel()
	read := func(pattern string) (text string) {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, file := range files {
			content, err := os.ReadFile(file)
			must(t, err)
			text += string(content)
		}
		return text
	}
	sources := map[string]string{"go": read("siblings/examples/cart/*.go") + read("siblings/example_test.go"), "python": read("siblings/examples/cart.py")}
	excerpts := regexp.MustCompile("(?s)```(go|python)\n(.*?)```").FindAllStringSubmatch(read("docs/guide/siblings.md"), -1)
	if len(excerpts) == 0 {
		t.Error("the guide has no excerpt")
	}
	for _, excerpt := range excerpts {
		for paragraph := range strings.SplitSeq(excerpt[2], "\n\n") {
			if !strings.Contains(sources[excerpt[1]], paragraph) {
				t.Errorf("the program lacks:\n%s", paragraph)
			}
		}
	}
}
