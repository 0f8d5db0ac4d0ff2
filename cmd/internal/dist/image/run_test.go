package image_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/dist/image"
	"github.com/dynaring/dynaring/cmd/internal/dist/sandbox"
)

// patience bounds each wait, generously, for an overloaded machine.
const patience = 2 * time.Minute

// eventually retries f until it succeeds.
func eventually(t *testing.T, what string, f func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := f(); err != nil; err = f() {
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v", what, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// awaitCommand runs a command in a container until it succeeds.
func awaitCommand(t *testing.T, c *sandbox.Container, argv ...string) {
	t.Helper()
	eventually(t, strings.Join(argv, " "), func() error {
		if output, err := c.Exec(t.Context(), argv...); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	})
}

func newClient(t *testing.T, n *sandbox.Network, addr, password string) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: addr, Password: password, Dialer: n.DialContext})
	t.Cleanup(func() { client.Close() })
	return client
}

func writeKey(t *testing.T, client *redis.Client, key string) {
	t.Helper()
	eventually(t, "SET "+key, func() error { return client.Set(t.Context(), key, "value", 0).Err() })
}

// expectKeys retries errors, but not a reply that lacks a key.
func expectKeys(t *testing.T, client *redis.Client, keys ...string) {
	t.Helper()
	var found int64
	eventually(t, "EXISTS", func() (err error) {
		found, err = client.Exists(t.Context(), keys...).Result()
		return err
	})
	if found != int64(len(keys)) {
		t.Errorf("%s has %d of the keys %v", client.Options().Addr, found, keys)
	}
}

// fetchConsole returns the first page, as a browser on the host asks for it at a published port.
func fetchConsole(ctx context.Context, n *sandbox.Network, addr, password string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr, nil)
	if err != nil {
		return "", err
	}
	request.Host = "localhost:9001"
	request.SetBasicAuth("default", password)
	client := http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, page)
	}
	return string(page), err
}

// TestRunWithoutArguments does what `docker run -v dynaring:/var/lib/dynaring dynaring` does, first
// without a password, and then with one in a new container.
func TestRunWithoutArguments(t *testing.T) {
	t.Parallel()
	n, volume := sandbox.NewNetwork(t), sandbox.NewVolume(t)
	spec := sandbox.Spec{
		Hostname: "3f2a9c1b7d10", ReadOnlyRoot: true,
		Mounts: []sandbox.Mount{{Source: volume, Target: "/var/lib/dynaring"}},
	}
	c := n.Create(t, spec)
	c.Start(t)
	awaitCommand(t, c, "dynaring", "probe", "--ready")
	conn, err := n.DialContext(t.Context(), "tcp", c.Addr()+":6379")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	if reply, err := io.ReadAll(conn); !strings.HasPrefix(string(reply), "-DENIED") {
		t.Errorf("without a password, a client on another machine gets %q, %v", reply, err)
	}
	for _, port := range []string{":7379", ":16379"} {
		if conn, err := n.DialContext(t.Context(), "tcp", c.Addr()+port); err == nil {
			conn.Close()
			t.Errorf("port %s is open to other machines without a cluster secret", port)
		}
	}
	if info, err := os.Stat(filepath.Join(volume, "data")); err != nil || info.Sys().(*syscall.Stat_t).Uid != image.User {
		t.Errorf("the image's user has not created the data directory: %v", err)
	}
	if code := c.Stop(); code != 0 {
		t.Errorf("exit code %d after SIGTERM", code)
	}
	if output, err := c.Exec(t.Context(), "dynaring", "probe"); err == nil {
		t.Errorf("a stopped node passes the health check: %s", output)
	}

	spec.Hostname, spec.Env = "8be04d52a6c3", []string{"DYNARING_REQUIREPASS=word"}
	c = n.Create(t, spec)
	c.Start(t)
	awaitCommand(t, c, "dynaring", "probe")
	writeKey(t, newClient(t, n, c.Addr()+":6379", "word"), "key")
}
