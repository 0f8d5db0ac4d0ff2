package chart

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/dist/sandbox"
)

const (
	domain    = namespace + ".svc.cluster.local"
	zoneLabel = "topology.kubernetes.io/zone"

	// patience bounds each wait, generously, for an overloaded machine.
	patience = 5 * time.Minute
)

// kubernetes does for one release what the StatefulSet controller, the kubelet and the DNS server
// do. In place of a virtual IP, a Service's name resolves to its endpoints.
type kubernetes struct {
	t       *testing.T
	network *sandbox.Network
	objects manifest
	pods    map[string]*pod
	claims  map[string]string // directories by name
}

type pod struct {
	*sandbox.Container
	template       podTemplate
	started, ready bool // as the probes say
}

func newKubernetes(t *testing.T) *kubernetes { return newKubernetesIn(t, sandbox.NewNetwork(t)) }

func newKubernetesIn(t *testing.T, network *sandbox.Network) *kubernetes {
	return &kubernetes{
		t: t, network: network,
		objects: manifest{}, pods: map[string]*pod{}, claims: map[string]string{},
	}
}

func (k *kubernetes) podName(ordinal int) string {
	return k.objects.name() + "-" + strconv.Itoa(ordinal)
}

func (k *kubernetes) createSecret(name string, values map[string]string) {
	secret := object{Data: map[string]string{}}
	for key, value := range values {
		secret.Data[key] = base64.StdEncoding.EncodeToString([]byte(value))
	}
	k.objects["Secret/"+name] = secret
}

// readKey returns a value of a Secret or a ConfigMap, and whether it is there.
func (k *kubernetes) readKey(kind string, ref keyRef) (string, bool) {
	value, found := k.objects[kind+"/"+ref.Name].Data[ref.Key]
	if !found && !ref.Optional {
		k.t.Fatalf("the %s %q has no key %q", kind, ref.Name, ref.Key)
	}
	if kind != "Secret" {
		return value, found
	}
	decoded, err := base64.StdEncoding.DecodeString(value)
	check(k.t, err)
	return string(decoded), found
}

func (k *kubernetes) readSecret(ref keyRef) string {
	value, _ := k.readKey("Secret", ref)
	return value
}

// apply stores a manifest, and creates or deletes pods to match it. It keeps the Secrets that exist,
// as the chart's lookup does.
func (k *kubernetes) apply(m manifest) {
	before := k.objects.statefulSet().Spec.Replicas
	for id, o := range m {
		if _, exists := k.objects[id]; !exists || o.Kind != "Secret" {
			k.objects[id] = o
		}
	}
	after := m.statefulSet().Spec.Replicas
	for ordinal := after; ordinal < before; ordinal++ {
		k.deletePod(ordinal)
	}
	for ordinal := before; ordinal < after; ordinal++ {
		k.createPod(ordinal)
	}
}

// createPod starts a pod of the StatefulSet, at a new address.
func (k *kubernetes) createPod(ordinal int) {
	set, name := k.objects.statefulSet().Spec, k.podName(ordinal)
	template := set.Template
	template.Metadata.Name = name
	template.Metadata.Labels = maps.Clone(template.Metadata.Labels)
	template.Metadata.Labels[zoneLabel] = zoneOf(ordinal)
	p := &pod{template: template}
	p.Container = k.network.Create(k.t, k.containerSpec(template))
	k.pods[name] = p
	k.publishEndpoints()
	p.Start(k.t)
}

func zoneOf(ordinal int) string { return "zone-" + strconv.Itoa(ordinal%3) }

// deletePod stops a pod with SIGTERM, unless it has been killed.
func (k *kubernetes) deletePod(ordinal int) {
	p := k.pods[k.podName(ordinal)]
	delete(k.pods, k.podName(ordinal))
	k.publishEndpoints()
	k.network.SetName(k.podHost(k.podName(ordinal)))
	p.Stop()
}

func (k *kubernetes) podHost(name string) string {
	return name + "." + k.objects.statefulSet().Spec.ServiceName + "." + domain
}

func (k *kubernetes) containerSpec(template podTemplate) sandbox.Spec {
	c := template.Spec.Containers[0]
	spec := sandbox.Spec{
		Hostname: template.Metadata.Name, ReadOnlyRoot: c.SecurityContext.ReadOnlyRootFilesystem,
		Search: []string{domain, "svc.cluster.local", "cluster.local"},
	}
	var references []string
	for _, v := range c.Env {
		if value, found := k.resolveEnv(v, template.Metadata); found {
			spec.Env = append(spec.Env, v.Name+"="+value)
			references = append(references, "$("+v.Name+")", value)
		}
	}
	for _, arg := range c.Args {
		spec.Args = append(spec.Args, strings.NewReplacer(references...).Replace(arg))
	}
	for _, m := range c.VolumeMounts {
		spec.Mounts = append(spec.Mounts, sandbox.Mount{
			Source: k.provideVolume(m.Name, template), Target: m.MountPath, ReadOnly: m.ReadOnly,
		})
	}
	return spec
}

func (k *kubernetes) resolveEnv(v envVar, of metadata) (string, bool) {
	switch from := v.ValueFrom; {
	case from.SecretKeyRef != nil:
		return k.readKey("Secret", *from.SecretKeyRef)
	case from.ConfigMapKeyRef != nil:
		return k.readKey("ConfigMap", *from.ConfigMapKeyRef)
	case from.FieldRef != nil:
		value, found := map[string]string{
			"metadata.name":                        of.Name,
			"metadata.labels['" + zoneLabel + "']": of.Labels[zoneLabel],
		}[from.FieldRef.FieldPath]
		return value, found
	}
	return v.Value, true
}

// provideVolume returns the directory of a pod's volume.
func (k *kubernetes) provideVolume(name string, of podTemplate) string {
	for _, claim := range k.objects.statefulSet().Spec.VolumeClaimTemplates {
		if claim.Metadata.Name == name {
			return k.bindClaim(name + "-" + of.Metadata.Name)
		}
	}
	at := slices.IndexFunc(of.Spec.Volumes, func(v volume) bool { return v.Name == name })
	if at < 0 {
		k.t.Fatalf("%s has no volume %q", of.Metadata.Name, name)
	}
	v := of.Spec.Volumes[at]
	if v.PersistentVolumeClaim != nil {
		return k.bindClaim(v.PersistentVolumeClaim.ClaimName)
	}
	dir := sandbox.NewVolume(k.t)
	if v.Secret != nil {
		k.projectSecret(v, dir)
	}
	return dir
}

func (k *kubernetes) bindClaim(name string) string {
	if k.claims[name] == "" {
		k.claims[name] = sandbox.NewVolume(k.t)
	}
	return k.claims[name]
}

func (k *kubernetes) projectSecret(v volume, dir string) {
	secret, exists := k.objects["Secret/"+v.Secret.SecretName]
	if !exists && !v.Secret.Optional {
		k.t.Fatalf("there is no Secret %q", v.Secret.SecretName)
	}
	for key := range secret.Data {
		if len(v.Secret.Items) == 0 || slices.Contains(v.Secret.Items, struct{ Key, Path string }{key, key}) {
			value := k.readSecret(keyRef{Name: v.Secret.SecretName, Key: key})
			check(k.t, os.WriteFile(filepath.Join(dir, key), []byte(value), 0o644))
		}
	}
}

// publishEndpoints makes the names of the Services and of the pods resolve.
func (k *kubernetes) publishEndpoints() {
	for _, service := range k.objects {
		if service.Kind != "Service" {
			continue
		}
		var addrs []string
		for name, p := range k.pods {
			if !selects(service, p.template) || !p.ready && !service.Spec.PublishNotReadyAddresses {
				continue
			}
			addrs = append(addrs, p.Addr())
			if service.Metadata.Name == k.objects.statefulSet().Spec.ServiceName {
				k.network.SetName(k.podHost(name), p.Addr())
			}
		}
		k.network.SetName(service.Metadata.Name+"."+domain, addrs...)
	}
}

func selects(service object, p podTemplate) bool {
	for label, value := range service.Spec.Selector {
		if p.Metadata.Labels[label] != value {
			return false
		}
	}
	return true
}

// runProbe returns the HTTP status of a probe; 0 if there is no answer.
func (k *kubernetes) runProbe(p *pod, kind probe) int {
	port := p.template.Spec.Containers[0].portNumber(kind.HTTPGet.Port)
	client := http.Client{
		Timeout:   2 * time.Second,
		Transport: &http.Transport{DialContext: k.network.DialContext, DisableKeepAlives: true},
	}
	response, err := client.Get("http://" + net.JoinHostPort(p.Addr(), strconv.Itoa(port)) + kind.HTTPGet.Path)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

// await probes the pods and updates the endpoints until attempt succeeds. Nothing in these tests
// is a reason to restart a container, so a refused liveness probe fails the test.
func (k *kubernetes) await(what string, attempt func() error) {
	k.t.Helper()
	start := time.Now()
	for {
		for name, p := range k.pods {
			c := p.template.Spec.Containers[0]
			if p.started = p.started || k.runProbe(p, c.StartupProbe) == http.StatusOK; !p.started {
				continue
			}
			if status := k.runProbe(p, c.LivenessProbe); status >= http.StatusBadRequest {
				k.t.Fatalf("awaiting %s: the liveness probe of %s got %d", what, name, status)
			}
			p.ready = k.runProbe(p, c.ReadinessProbe) == http.StatusOK
		}
		k.publishEndpoints()
		err := attempt()
		if err == nil {
			k.t.Logf("%s: %v", what, time.Since(start).Round(time.Millisecond))
			return
		}
		if time.Since(start) > patience {
			k.t.Fatalf("awaiting %s: %v", what, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// hookRun is the outcome of a Job: the log of its last pod, and whether that succeeded.
type hookRun struct {
	log       string
	succeeded bool
}

// runHook runs a hook's Job, as Helm does before it applies the manifest. flags are added
// to the hook's command.
func (k *kubernetes) runHook(job object, flags ...string) (run hookRun) {
	k.t.Helper()
	template := job.Spec.Template
	template.Metadata.Name = job.Metadata.Name
	spec := k.containerSpec(template)
	spec.Args = append(spec.Args, flags...)
	c := k.network.Create(k.t, spec)
	for attempt := 0; attempt <= job.Spec.BackoffLimit && !run.succeeded; attempt++ {
		c.Start(k.t)
		exited := make(chan int, 1)
		go func() { exited <- c.Wait() }()
		k.await("the hook", func() error {
			select {
			case code := <-exited:
				run = hookRun{c.Log(), code == 0}
				return nil
			default:
				return fmt.Errorf("it has said: %s", c.Log())
			}
		})
	}
	return run
}

// upgrade is `helm upgrade`.
func (k *kubernetes) upgrade(m manifest) {
	k.t.Helper()
	for _, job := range []object{m.preflight(), m.scaleDown()} {
		if run := k.runHook(job, "--wait="+patience.String()); !run.succeeded {
			k.t.Fatalf("%s failed: %s", job.Metadata.Name, run.log)
		}
	}
	k.apply(m)
}

// exec is `kubectl exec` in the first pod.
func (k *kubernetes) exec(argv ...string) error {
	if output, err := k.pods[k.podName(0)].Exec(k.t.Context(), argv...); err != nil {
		return fmt.Errorf("%v: %w: %s", argv, err, output)
	}
	return nil
}
