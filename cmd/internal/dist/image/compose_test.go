package image_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dynaring/dynaring/storage/testenv"
)

const composeFile = "../../../../compose.yaml"

// service has those fields of a service in compose.yaml that the tests here use. Package compose runs the file.
type service struct {
	Image string
	Ports []string
}

// readServices returns the services of compose.yaml.
func readServices(t *testing.T) map[string]service {
	t.Helper()
	text, err := os.ReadFile(composeFile)
	if err != nil {
		t.Fatal(err)
	}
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
