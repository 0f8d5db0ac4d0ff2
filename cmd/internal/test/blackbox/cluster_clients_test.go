package blackbox

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// awareClient is a cluster-aware client, which discovers the nodes itself. It lives until the test
// ends.
type awareClient struct {
	name    string
	workers int // how many workers share it
	do      func(args ...any) (any, error)
}

func (a *awareClient) where() string                { return a.name }
func (a *awareClient) ask(args ...any) (any, error) { return a.do(args...) }
func (a *awareClient) close()                       {}

// awareClients returns all cluster-aware clients, set up as docs/guide/libraries.md shows. They may
// start at any of the nodes.
func awareClients(t *testing.T, nodes []*server) []*awareClient {
	t.Helper()
	var addrs, ports []string
	for _, s := range nodes {
		addrs = append(addrs, s.clusterAddr())
		ports = append(ports, strconv.Itoa(s.port+3000))
	}
	at := func(path ...string) string {
		return filepath.Join(append([]string{root, "testdata", "clients"}, path...)...)
	}
	node := needClient(t, "node", "--input-type=module", "-e", "import 'ioredis'; import 'redis'")
	python := needClient(t, "/usr/bin/python3", "-c", "import redis.cluster")
	php := needClient(t, "php", "-r", "new Redis();")
	return []*awareClient{
		goRedisAware(t, addrs),
		rueidisAware(t, addrs),
		shellAware(t, "ioredis", workersOfOne, slices.Concat([]string{node, at("js", "shell.mjs"), "ioredis"}, ports)),
		shellAware(t, "node-redis", workersOfOne, slices.Concat([]string{node, at("js", "shell.mjs"), "node-redis"}, ports)),
		shellAware(t, "redis-py", workersOfOne, slices.Concat([]string{python, at("py", "shell.py")}, ports)),
		shellAware(t, "phpredis", 1, slices.Concat([]string{php, at("php", "shell.php")}, ports)),
		redisCLIAware(t, ports),
	}
}

func goRedisAware(t *testing.T, addrs []string) *awareClient {
	r := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: addrs, ClusterStateReloadInterval: time.Second, MinRetryBackoff: 500 * time.Millisecond,
	})
	t.Cleanup(func() { r.Close() })
	return &awareClient{"go-redis", workersOfOne, func(args ...any) (any, error) {
		return r.Do(context.Background(), args...).Result()
	}}
}

func rueidisAware(t *testing.T, addrs []string) *awareClient {
	r, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs, DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return &awareClient{"rueidis", workersOfOne, func(args ...any) (any, error) {
		command := r.B().Arbitrary(fmt.Sprint(args[0])).Keys(fmt.Sprint(args[1]))
		for _, arg := range args[2:] {
			command = command.Args(fmt.Sprint(arg))
		}
		reply, err := r.Do(context.Background(), command.Build().ToRetryable()).ToAny()
		if rueidis.IsRedisNil(err) {
			return nil, nil
		}
		return reply, err
	}}
}

// redisCLIAware runs redis-cli -c for each command, as a script does. Where no node
// answers at one port it tries the next.
func redisCLIAware(t *testing.T, ports []string) *awareClient {
	cli := needClient(t, "redis-cli")
	return &awareClient{"redis-cli", 1, func(args ...any) (reply any, err error) {
		for _, port := range ports {
			reply, err = redisCLI(cli, port, args)
			if err == nil || !strings.Contains(err.Error(), "Could not connect to Redis at 127.0.0.1:"+port) {
				break
			}
		}
		return reply, err
	}}
}

func redisCLI(cli, port string, args []any) (any, error) {
	command := []string{"-c", "-p", port, "--json"}
	for _, arg := range args {
		command = append(command, fmt.Sprint(arg))
	}
	out, err := exec.Command(cli, command...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	var reply any
	if err := unmarshal(out, &reply); err != nil {
		return nil, fmt.Errorf("%s", out)
	}
	return reply, nil
}

// unmarshal reads JSON. It returns integers in the type that a Redis client uses.
func unmarshal(data []byte, into *any) error {
	d := json.NewDecoder(strings.NewReader(string(data)))
	d.UseNumber()
	if err := d.Decode(into); err != nil {
		return err
	}
	*into = withIntegers(*into)
	return nil
}

func withIntegers(v any) any {
	switch v := v.(type) {
	case json.Number:
		n, _ := v.Int64()
		return n
	case []any:
		for i := range v {
			v[i] = withIntegers(v[i])
		}
	}
	return v
}

// shell is a child process that runs commands through another language's client library: see
// testdata/clients/js/shell.mjs.
type shell struct {
	in io.Writer

	mu      sync.Mutex
	last    int64
	waiting map[int64]chan []any
	ended   bool
}

var (
	errShellEnded = errors.New("the client's program has ended")
	errNoAnswer   = fmt.Errorf("no answer after %v", waitTimeout)
)

func shellAware(t *testing.T, name string, workers int, program []string) *awareClient {
	t.Helper()
	cmd := exec.Command(program[0], program[1:]...)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	s := &shell{in: in, waiting: map[int64]chan []any{}}
	read := make(chan struct{})
	go func() {
		defer close(read)
		s.read(out)
	}()
	t.Cleanup(func() {
		in.Close()
		<-read
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if t.Failed() && log.Len() > 0 {
			t.Logf("%s has printed:\n%s", name, log.String()[max(0, log.Len()-shownLog):])
		}
	})
	return &awareClient{name, workers, s.ask}
}

// read dispatches the process's answers until its output ends.
func (s *shell) read(out io.Reader) {
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var answer any
		if err := unmarshal(lines.Bytes(), &answer); err != nil {
			continue
		}
		parts := answer.([]any)
		s.mu.Lock()
		to := s.waiting[parts[0].(int64)]
		delete(s.waiting, parts[0].(int64))
		s.mu.Unlock()
		to <- parts[1:]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, to := range s.waiting {
		close(to)
	}
}

// expect returns the number of the next command, whose answer goes to the channel.
func (s *shell) expect(answer chan []any) (number int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	s.waiting[s.last] = answer
	return s.last, !s.ended
}

// ask makes the program execute a command. It may be called from any goroutine.
func (s *shell) ask(args ...any) (any, error) {
	answer := make(chan []any, 1)
	number, ok := s.expect(answer)
	if !ok {
		return nil, errShellEnded
	}
	line, err := json.Marshal(append([]any{number}, args...))
	if err == nil {
		_, err = s.in.Write(append(line, '\n'))
	}
	if err != nil {
		return nil, err
	}
	select {
	case parts, ok := <-answer:
		switch {
		case !ok:
			return nil, errShellEnded
		case len(parts) > 1:
			return nil, errors.New(fmt.Sprint(parts[1]))
		}
		return parts[0], nil
	case <-time.After(waitTimeout):
		return nil, errNoAnswer
	}
}
