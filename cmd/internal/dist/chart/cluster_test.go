package chart

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/testenv"
)

const serviceHost = release + "." + domain

// withReplicas renders small nodes, whose transfers do not give way on a busy machine.
func withReplicas(t *testing.T, replicas int, flags ...string) manifest {
	t.Helper()
	values := "--set=cacheMiB=16,config.background-p99=off,replicas=" + strconv.Itoa(replicas)
	return render(t, append([]string{values}, flags...)...)
}

// newPlainClient returns a client of the Service, with the password in a Secret.
func newPlainClient(k *kubernetes, secret string) *redis.Client {
	client := redis.NewClient(&redis.Options{
		Addr: k.objects.name() + "." + domain + ":6379", Protocol: 2, Dialer: k.network.DialContext,
		Password: k.readSecret(keyRef{Name: secret, Key: "password"}),
	})
	k.t.Cleanup(func() { client.Close() })
	return client
}

func TestKillAndScale(t *testing.T) {
	t.Parallel()
	three, five := withReplicas(t, 3), withReplicas(t, 5)
	k := newKubernetes(t)
	k.upgrade(three) // with the hook, which Argo CD also runs before an installation
	client := newPlainClient(k, release)
	awaitMembers(k, client)
	w := startWriter(t, client)

	// The first pod dies, and the Service goes on. Its replacement has another address.
	w.awaitWrites(k)
	k.pods[k.podName(0)].Kill()
	k.deletePod(0)
	w.awaitWrites(k)
	if run := k.runHook(three.preflight(), "--wait=0s"); run.succeeded || !strings.Contains(run.log, k.podName(0)) {
		t.Fatalf("an upgrade while a pod is down: %+v", run)
	}
	k.createPod(0)
	awaitMembers(k, client)

	// An eviction makes no node leave.
	k.deletePod(1)
	k.createPod(1)
	awaitMembers(k, client)
	k.await("a history of three joins", func() error {
		history, err := client.Do(t.Context(), "DCLUSTER", "HISTORY").Result()
		if err == nil && strings.Count(fmt.Sprint(history), "join") != 3 {
			return fmt.Errorf("it is %v", history)
		}
		return err
	})

	k.upgrade(five)
	awaitMembers(k, client)

	// The hook goes by the cluster's number of copies, whatever the values say.
	if run := k.runHook(withReplicas(t, 2, "--set=copies=2").scaleDown()); run.succeeded || !strings.Contains(run.log, "keeps 3 copies") {
		t.Fatalf("scaling to two: %+v", run)
	}
	awaitMembers(k, client)

	// The hook runs out of time, and the upgrade is repeated. Until their pods are deleted, the
	// nodes that have left must neither exit, which would restart them, nor get clients.
	k.runHook(three.scaleDown(), "--wait=0s")
	if run := k.runHook(three.scaleDown()); !run.succeeded {
		t.Fatalf("scaling to three: %s", run.log)
	}
	for _, p := range []*pod{k.pods[k.podName(3)], k.pods[k.podName(4)]} {
		k.await("a live pod that is not ready", func() error {
			if live := k.runProbe(p, five.nodeContainer().LivenessProbe); live != http.StatusOK || p.ready {
				return fmt.Errorf("liveness: %d, ready: %v", live, p.ready)
			}
			return nil
		})
	}
	k.upgrade(three)
	awaitMembers(k, client)
	w.awaitWrites(k)

	// One pod returns with its retained volume, the other with a new one.
	delete(k.claims, "data-"+k.podName(4))
	k.upgrade(five)
	awaitMembers(k, client)
	w.checkKeys(k)
}

func TestTLSSentinelClusterViewAndBackups(t *testing.T) {
	t.Parallel()
	four, three := withReplicas(t, 4, everything...), withReplicas(t, 3, everything...)
	k := newKubernetes(t)
	const password = "of clients"
	pods := "*." + release + "-headless." + domain
	k.createSecret("credentials", map[string]string{"password": password, "cluster-secret": "of the nodes alone"})
	k.createSecret("clients", issueCertificate(t, pods, serviceHost))
	k.createSecret("peers", issueCertificate(t, pods))
	k.apply(four)

	monitor := four["ServiceMonitor/"+release].Spec.Endpoints[0]
	secure := tlsConfigOf(k, monitor)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := k.network.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		config := secure.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr)
		return tls.Client(conn, config), nil
	}
	standalone := redis.NewClient(&redis.Options{Addr: serviceHost + ":6380", Protocol: 2, Dialer: dial, Password: password})
	awaitMembers(k, standalone)
	var writers []*writer
	for _, client := range []redis.UniversalClient{
		standalone,
		redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{serviceHost + ":9380"}, Dialer: dial, Password: password}),
		redis.NewFailoverClient(&redis.FailoverOptions{
			SentinelAddrs: []string{serviceHost + ":26380"}, MasterName: "carts", Dialer: dial, Password: password,
		}),
	} {
		defer client.Close()
		w := startWriter(t, client)
		w.awaitWrites(k)
		writers = append(writers, w)
	}
	k.await("a scrape", func() error { return scrape(k, monitor, secure) })

	k.upgrade(three)
	awaitMembers(k, standalone)
	for _, w := range writers {
		w.checkKeys(k)
	}
	k.await("a backup", func() error {
		if files, _ := filepath.Glob(k.claims["backups"] + "/*.auto.rdb"); len(files) == 0 {
			return errors.New("the volume has none")
		}
		return nil
	})
	k.await("cluster status", func() error { return k.exec("dynaring", "cluster", "status") })
}

func TestSingleNode(t *testing.T) {
	t.Parallel()
	one := withReplicas(t, 1, "--set=copies=1")
	k := newKubernetes(t)
	k.apply(one)
	w := startWriter(t, newPlainClient(k, release))
	w.awaitWrites(k)
	k.deletePod(0)
	k.createPod(0)
	w.checkKeys(k)
}

// The second site is installed first, and must wait rather than found a cluster.
func TestTwoSites(t *testing.T) {
	testenv.Long(t) // TestKillAndScale runs the chart too
	t.Parallel()
	const common = "--set=copies=2,auth.existingSecret=credentials"
	first := withReplicas(t, 2, common, "--set=site.name=east,site.founder=self,site.join={west-headless."+domain+":7379}")
	second := withReplicas(t, 2, common, "--set=fullnameOverride=west,site.name=west,site.founder="+release,
		"--set=site.join={"+release+"-headless."+domain+":7379}")
	east := newKubernetes(t)
	west := newKubernetesIn(t, east.network)
	for _, k := range []*kubernetes{east, west} {
		k.createSecret("credentials", map[string]string{"password": "of clients", "cluster-secret": "of the nodes alone"})
	}
	awaitWaiting := func(reason string) {
		t.Helper()
		west.await(reason, func() error {
			if err := west.exec("dynaring", "probe", "localhost:8379/ready"); err == nil || !strings.Contains(err.Error(), reason) {
				return fmt.Errorf("the probe says: %v", err)
			}
			return nil
		})
	}
	west.apply(second)
	awaitWaiting("waits for its cluster")
	east.apply(first)
	awaitWaiting("cluster site add west")

	client := newPlainClient(east, "credentials")
	awaitMembers(east, client)
	check(t, client.Set(t.Context(), "k", "v", 0).Err())
	east.await("the site's addition", func() error { return east.exec("dynaring", "cluster", "site", "add", "west", "--yes") })
	client = newPlainClient(west, "credentials")
	awaitMembers(west, client)
	if got, err := client.Get(t.Context(), "k").Result(); got != "v" {
		t.Errorf("the second site has %q: %v", got, err)
	}

	// A site can be upgraded and restarted while the other one is away.
	east.deletePod(0)
	east.deletePod(1)
	west.upgrade(second)
	west.deletePod(1)
	west.createPod(1)
	awaitMembers(west, client)
}

// A cluster that is down must not block the upgrade that mends it, but must block a scale-down.
func TestHookWithoutACluster(t *testing.T) {
	t.Parallel()
	three, four := withReplicas(t, 3), withReplicas(t, 4)
	k := newKubernetes(t)
	k.objects = maps.Clone(four) // applied, but no pod runs
	k.upgrade(four)
	if run := k.runHook(three.scaleDown(), "--wait=0s"); run.succeeded || !strings.Contains(run.log, serviceHost) {
		t.Errorf("a scale-down: %+v", run)
	}
}

// awaitMembers waits until all pods are ready and are exactly the members, each in its zone and
// with its share of the data.
func awaitMembers(k *kubernetes, client *redis.Client) {
	k.t.Helper()
	k.await(fmt.Sprint(len(k.pods), " members"), func() error {
		var want, got []string
		for ordinal := range len(k.pods) {
			if !k.pods[k.podName(ordinal)].ready {
				return fmt.Errorf("%s is not ready", k.podName(ordinal))
			}
			want = append(want, fmt.Sprintf("%s %s up coming=0 leaving=false", k.podName(ordinal), zoneOf(ordinal)))
		}
		reply, err := client.Do(k.t.Context(), "DCLUSTER", "STATUS").Result()
		if err != nil {
			return err
		}
		s, err := report.Parse(reply)
		check(k.t, err)
		for _, m := range s.Members {
			got = append(got, fmt.Sprintf("%s %s %s coming=%d leaving=%t",
				m.Name, m.Zone, m.State, m.Incoming, m.Leaving))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("the members are %q", got)
		}
		return nil
	})
}

// tlsConfigOf returns the TLS settings that a ServiceMonitor gives to Prometheus.
func tlsConfigOf(k *kubernetes, e endpoint) *tls.Config {
	refs := e.TLSConfig
	certificate, err := tls.X509KeyPair([]byte(k.readSecret(refs.Cert.Secret)), []byte(k.readSecret(refs.KeySecret)))
	check(k.t, err)
	config := &tls.Config{ServerName: refs.ServerName, RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	config.RootCAs.AppendCertsFromPEM([]byte(k.readSecret(refs.CA.Secret)))
	return config
}

// scrape fetches the first pod's metrics as a ServiceMonitor says.
func scrape(k *kubernetes, e endpoint, secure *tls.Config) error {
	url := fmt.Sprintf("%s://%s:%d%s", e.Scheme, k.pods[k.podName(0)].Addr(), k.objects.nodeContainer().portNumber(e.Port), e.Path)
	request, err := http.NewRequestWithContext(k.t.Context(), http.MethodGet, url, nil)
	check(k.t, err)
	request.SetBasicAuth(k.readSecret(e.BasicAuth.Username), k.readSecret(e.BasicAuth.Password))
	transport := &http.Transport{DialContext: k.network.DialContext, TLSClientConfig: secure, DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport, Timeout: patience}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && !strings.Contains(string(body), "dynaring_ready 1") {
		return fmt.Errorf("%s: %.200s", response.Status, body)
	}
	return err
}
