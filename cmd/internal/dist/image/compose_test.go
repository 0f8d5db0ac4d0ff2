package image_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dynaring/dynaring/cmd/internal/dist/sandbox"
	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	composeFile     = "../../../../compose.yaml"
	composePassword = "dynaring" // as the manual says
)

// service is what the sandbox can follow of a service in compose.yaml.
type service struct {
	Image                   string
	Command, Ports, Volumes []string
	Environment             map[string]string
	Healthcheck             struct{ Test []string }
}

// readServices returns the services of compose.yaml, with each variable at its default.
func readServices(t *testing.T) map[string]service {
	t.Helper()
	text, err := os.ReadFile(composeFile)
	if err != nil {
		t.Fatal(err)
	}
	text = regexp.MustCompile(`\$\{\w+:-([^}]*)\}`).ReplaceAll(text, []byte("$1"))
	var file struct{ Services map[string]service }
	if err := yaml.Unmarshal(text, &file); err != nil || len(file.Services) != 3 {
		t.Fatalf("%d services, %v", len(file.Services), err)
	}
	return file.Services
}

func TestComposeUsesThisVersionAndPublishesOnLoopback(t *testing.T) {
	t.Parallel()
	version, err := os.ReadFile("../../../dynaring/VERSION")
	if err != nil {
		t.Fatal(err)
	}
	for name, s := range readServices(t) {
		if want := "dynaring:" + strings.TrimSpace(string(version)); s.Image != want {
			t.Errorf("%s has the image %s, want %s", name, s.Image, want)
		}
		for _, port := range s.Ports {
			if !strings.HasPrefix(port, "127.0.0.1:") {
				t.Errorf("%s publishes %s to other machines, and its password is public", name, port)
			}
		}
	}
}

func TestComposeAcceptsTheFile(t *testing.T) {
	t.Parallel()
	out, err := exec.Command(testenv.Need(t, "docker-compose"), "--file", composeFile, "config", "--quiet").CombinedOutput()
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// project does in a sandbox what `docker compose` does.
type project struct {
	network    *sandbox.Network
	services   map[string]service
	volumes    map[string]string // directories by name
	containers map[string]*sandbox.Container
}

// up creates and starts all containers, at the given addresses or else at new ones, and waits until
// they are healthy.
func (p *project) up(t *testing.T, addrs map[string]string) {
	t.Helper()
	for name, s := range p.services {
		spec := sandbox.Spec{Hostname: "container-of-" + name, Addr: addrs[name], Args: s.Command}
		for variable, value := range s.Environment {
			spec.Env = append(spec.Env, variable+"="+value)
		}
		for _, mount := range s.Volumes {
			volume, target, _ := strings.Cut(mount, ":")
			if p.volumes[volume] == "" {
				p.volumes[volume] = sandbox.NewVolume(t)
			}
			spec.Mounts = append(spec.Mounts, sandbox.Mount{Source: p.volumes[volume], Target: target})
		}
		p.containers[name] = p.network.Create(t, spec)
		p.start(t, name)
	}
	for name := range p.services {
		p.awaitHealthy(t, name)
	}
}

// start starts a container. As in Docker, its name resolves only while it runs.
func (p *project) start(t *testing.T, name string) {
	t.Helper()
	p.network.SetName(name, p.containers[name].Addr())
	p.containers[name].Start(t)
}

func (p *project) awaitHealthy(t *testing.T, name string) {
	t.Helper()
	awaitCommand(t, p.containers[name], p.services[name].Healthcheck.Test[1:]...)
}

func (p *project) down(t *testing.T) {
	t.Helper()
	for name, c := range p.containers {
		if code := c.Stop(); code != 0 {
			t.Errorf("%s: exit code %d after SIGTERM", name, code)
		}
		p.network.SetName(name)
	}
}

// published returns the address to which a port of the host leads.
func (p *project) published(t *testing.T, hostPort int) string {
	t.Helper()
	for name, s := range p.services {
		for _, mapping := range s.Ports {
			if port, ok := strings.CutPrefix(mapping, fmt.Sprintf("127.0.0.1:%d:", hostPort)); ok {
				return name + ":" + port
			}
		}
	}
	t.Fatalf("port %d is not published", hostPort)
	return ""
}

func TestComposeCluster(t *testing.T) {
	t.Parallel()
	p := &project{sandbox.NewNetwork(t), readServices(t), map[string]string{}, map[string]*sandbox.Container{}}
	n1 := newClient(t, p.network, p.published(t, 7001), composePassword)
	n2 := newClient(t, p.network, p.published(t, 7002), composePassword)
	n3 := newClient(t, p.network, p.published(t, 7003), composePassword)

	t.Log("the nodes found a cluster by themselves")
	p.up(t, nil)
	writeKey(t, n1, "first")
	expectKeys(t, n3, "first")
	awaitCommand(t, p.containers["n1"], "dynaring", "cluster", "status")
	eventually(t, "the console", func() error {
		page, err := fetchConsole(t.Context(), p.network, p.published(t, 9001), composePassword)
		if err == nil && !strings.Contains(page, "n3") {
			err = fmt.Errorf("the page lacks n3:\n%s", page)
		}
		return err
	})

	t.Log("a node is killed and restarted")
	p.containers["n2"].Kill()
	p.network.SetName("n2")
	writeKey(t, n3, "second")
	p.start(t, "n2")
	p.awaitHealthy(t, "n2")
	expectKeys(t, n2, "first", "second")

	t.Log("after down and up, two nodes have each other's address, and one has a new one")
	p.down(t)
	p.up(t, map[string]string{"n1": p.containers["n2"].Addr(), "n2": p.containers["n1"].Addr()})
	writeKey(t, n2, "third")
	expectKeys(t, n1, "first", "second", "third")
	awaitCommand(t, p.containers["n3"], "dynaring", "cluster", "settled")
}
