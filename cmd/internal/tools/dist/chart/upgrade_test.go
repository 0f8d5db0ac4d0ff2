package chart

import (
	"cmp"
	"testing"
)

// defaults stands for an upgrade that gives no value, which --set cannot express.
const defaults = "copies=3"

func TestGraveChangesNeedConfirmation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ running, upgrade, want string }{
		{"replicas=5", defaults, "scale down from 5 to 3"},
		{"image.tag=0.15.0", "replicas=5", "change the release from 0.15.0 to"},
		{"image.tag=0.15.0", "image.tag=0.16.0,compatibleWith=0.16", "change the release"},
		{"image.tag=0.16.0,compatibleWith=0.15", "image.tag=0.15.0,compatibleWith=0.15", "from 0.16.0 to 0.15.0"},
		{"image.tag=a1b2c3", "image.tag=d4e5f6", "from a1b2c3 to d4e5f6"},
		{"compatibleWith=0.15", defaults, "finish the upgrade from 0.15"},
		{"compatibleWith=0.15", "compatibleWith=0.16", "finish the upgrade from 0.15"},
		{"tls.clients.existingSecret=a", defaults, "turn off TLS for clients"},
		{"tls.peers.existingSecret=a", defaults, "turn off TLS between nodes"},
		{"http.auth=true", defaults, "turn off the login for metrics"},
		{"backup.existingClaim=a", defaults, "turn off scheduled backups"},
		{defaults, "auth.enabled=false", "turn off the password"},
		{"auth.existingSecret=mine", defaults, "replace the password of the Secret mine"},
	} {
		t.Run(c.running+" to "+c.upgrade, func(t *testing.T) {
			t.Parallel()
			s := newAPIServer(t)
			s.apply(c.running)
			s.apply(c.upgrade + "," + s.wantRefusal(c.upgrade, c.want))
		})
	}
}

func TestOtherChangesNeedNoConfirmation(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	s.setSecret("copy", "password=same")
	for _, values := range []string{
		"image.tag=0.15.0,auth.password=same",
		"image.tag=v0.15.0-mine,image.registry=mirror.example:5000,replicas=5,cacheMiB=128",
		"image.tag=0.16.0,replicas=5,compatibleWith=0.15",
		"image.tag=0.16.0,replicas=6,compatibleWith=0.15,auth.existingSecret=copy,http.auth=true,tls.peers.existingSecret=a",
		"image.tag=0.16.0,replicas=6,compatibleWith=0.15,auth.existingSecret=copy,http.auth=true,tls.peers.existingSecret=b",
	} {
		s.apply(values)
	}
}

func TestAConfirmationCountsOnce(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	s.apply("replicas=5")
	confirmed := "replicas=4," + s.wantRefusal("replicas=4", "scale down")
	s.wantRefusal(confirmed+",replicas=3", "from 5 to 3")
	s.wantRefusal(confirmed+",image.tag=9.0.0", "change the release")
	s.apply(confirmed)
	s.apply(confirmed + ",replicas=5")
	s.wantRefusal(confirmed, "from 5 to 4")
}

func TestOrphanedPodsAreComparedToo(t *testing.T) {
	t.Parallel()
	const running = "replicas=5,compatibleWith=0.15"
	s := newAPIServer(t)
	s.apply(running)
	s.orphanPods()
	s.wantRefusal("compatibleWith=0.15", "scale down")
	s.wantRefusal("replicas=5", "finish the upgrade")
	s.apply(running + ",persistence.size=50Gi")
}

// wantClusterSecret checks in which Secret the pods find the cluster secret, and that it is generated if need be.
func wantClusterSecret(t *testing.T, m manifest, want string) {
	t.Helper()
	got := m.nodeContainer().secretOf("DYNARING_CLUSTER_SECRET")
	if _, isGenerated := m["Secret/"+release]; got != want || isGenerated != (want == release) {
		t.Fatalf("the cluster secret is in %s, want %s; a Secret is generated: %v", got, want, isGenerated)
	}
}

func TestClusterSecretOfNewPods(t *testing.T) {
	t.Parallel()
	const furtherSite = "site.name=west,site.founder=a,site.join={a:7379}"
	for _, c := range []struct {
		secret       []string
		values, want string
	}{
		{nil, "", release},
		{[]string{"password=a"}, "", release},
		{[]string{"password=a", "cluster-secret=b"}, "", "mine"},
		{nil, "site.name=east", "mine"},
		{nil, furtherSite, "mine"},
	} {
		s := newAPIServer(t)
		if c.secret != nil {
			s.setSecret("mine", c.secret...)
		}
		wantClusterSecret(t, s.apply("auth.existingSecret=mine,"+cmp.Or(c.values, defaults)), c.want)
	}
	s := newAPIServer(t)
	s.setSecret("mine", "password=a")
	s.wantRefusal("auth.existingSecret=mine,"+furtherSite, "has no key cluster-secret")
}

// Argo CD passes the cluster's API versions, but cannot look anything up. A generated secret would change with each sync.
func TestNoSecretIsGeneratedWithoutACluster(t *testing.T) {
	t.Parallel()
	wantClusterSecret(t, render(t, "--set=auth.existingSecret=mine", "--api-versions=v1/Secret,apps/v1,apps/v1/StatefulSet"), "mine")
}

func TestRunningPodsKeepTheirClusterSecret(t *testing.T) {
	t.Parallel()
	const first, second, third = "auth.existingSecret=first", "auth.existingSecret=second", "auth.existingSecret=third"
	s := newAPIServer(t)
	s.setSecret(release, "password=unused", "cluster-secret=generated")
	s.apply(first)

	t.Log("the Secret appears, and gains a key")
	s.setSecret("first", "password=a")
	wantClusterSecret(t, s.apply(first), release)
	s.setSecret("first", "password=a", "cluster-secret=other")
	wantClusterSecret(t, s.apply(first), release)

	t.Log("a rotation moves it, and a Secret with only a password does not take that back")
	s.setSecret("first", "password=a", "cluster-secret=generated", "cluster-secret-also=rotated")
	wantClusterSecret(t, s.apply(first), "first")
	s.setSecret("first", "password=a", "cluster-secret=rotated")
	s.setSecret("second", "password=a")
	wantClusterSecret(t, s.apply(second), "first")
	wantClusterSecret(t, s.apply(second), "first")

	t.Log("another value needs a confirmation")
	s.wantRefusal(defaults, "replace the cluster secret of the Secret first with that of "+release)
	s.setSecret("third", "password=a", "cluster-secret=new")
	wantClusterSecret(t, s.apply(third+","+s.wantRefusal(third, "replace the cluster secret")), "third")
	s.setSecret("third", "password=a")
	s.wantRefusal(third, "the Secret third has no key cluster-secret")
}

func TestADeletedSecretIsNotGeneratedAgainUnasked(t *testing.T) {
	t.Parallel()
	s := newAPIServer(t)
	s.apply(defaults)
	s.objects.Delete("secrets/" + release)
	s.wantRefusal(defaults, "replace the cluster secret")
}
