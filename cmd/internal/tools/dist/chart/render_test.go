package chart

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// everything turns on all features that work without other servers.
var everything = []string{
	"--set=auth.existingSecret=credentials,http.auth=true",
	"--set=tls.clients.existingSecret=clients,tls.clients.authClients=yes,tls.peers.existingSecret=peers",
	"--set=clusterView.enabled=true,clusterView.replicaPorts=true,sentinel.enabled=true,sentinel.masterName=carts",
	"--set=backup.existingClaim=backups,monitoring.serviceMonitor.enabled=true",
}

// familiar has the values that users know from the charts of Redis and Valkey.
var familiar = []string{
	"--set=auth.existingSecret=redis,auth.existingSecretPasswordKey=redis-password,monitoring.serviceMonitor.enabled=true,http.auth=true",
	"--set=global.imageRegistry=example.com,global.imagePullSecrets={pull},global.storageClass=fast,image.digest=sha256:" + strings.Repeat("0", 64),
	"--set=commonLabels.team=shop,persistence.labels.a=claim-label,persistence.annotations.a=claim-annotation,serviceAccount.name=mine",
	"--set=service.type=LoadBalancer,service.loadBalancerSourceRanges={192.0.2.0/24},networkPolicy.enabled=true,networkPolicy.extraIngress[0].ports[0].port=4711",
	"--set=sidecars[0].name=my-sidecar,initContainers[0].name=my-init,readinessProbe.periodSeconds=17,hook.resources.limits.cpu=123m",
	"--set=persistentVolumeClaimRetentionPolicy.enabled=true,persistentVolumeClaimRetentionPolicy.whenDeleted=Delete",
}

var monitoringFiles = []string{
	"--set-file=monitoring.alerts=" + packagingDir + "/monitoring/alerts.yml",
	"--set-file=monitoring.dashboard=" + packagingDir + "/monitoring/dashboard.json",
}

func TestLint(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{
		nil,
		everything,
		monitoringFiles,
		{"--set=copies=1,replicas=1,podDisruptionBudget.enabled=false,zoneFieldPath="},
		{"--set=tls.clients.existingSecret=a,tls.clients.keepPlainPorts=true,tls.peers.existingSecret=b,tls.peers.transition=true"},
		{"--set=backup.s3.url=s3://a/b,backup.s3.existingSecret=c,backup.s3.endpoint=https://s3.example.com,backup.schedule=0 3 * * *"},
		{"--set=site.name=west,site.founder=a,site.join={a:7379},auth.existingSecret=b"},
		familiar,
		{"--set=auth.enabled=false,persistence.enabled=false,networkPolicy.enabled=true,networkPolicy.allowExternal=false"},
		// As after --reuse-values from an older chart:
		{"--set=site=null,global=null,networkPolicy=null,commonLabels=null,startupProbe=null,persistentVolumeClaimRetentionPolicy=null"},
		{"--set=auth.enabled=null,auth.password=null,persistence.enabled=null,serviceAccount.create=null,hook.resources=null,image.digest=null"},
		{"--set=image.pullSecrets={a},podLabels.a=b,podAnnotations.a=b,nodeSelector.a=b,tolerations[0].key=a,extraEnv[0].name=A"},
	} {
		if output, err := runHelm(t, append([]string{"lint", "--strict", chartDir}, flags...)...); err != nil {
			t.Errorf("%v: %v\n%s", flags, err, output)
		}
		render(t, flags...) // unlike lint, it refuses duplicate keys
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"replicas=2":       "set replicas to 3 or more",
		"replicas=many":    "replicas",
		"replicaCount=5":   "replicaCount",
		"spread.zones=yes": "ScheduleAnyway",
		"backup.s3.url=s3://a,backup.existingClaim=b": "not both",
		"monitoring.alerts=alerts.yml":                "--set-file",
		"monitoring.dashboard=dashboard.json":         "--set-file",

		// These would lose data, open a port, or be ignored.
		"auth.enabled=false,service.type=NodePort":                   "would open all data",
		"auth.enabled=false,auth.password=a":                         "no client would be asked",
		"auth.password=a,auth.existingSecret=b":                      "both give the password",
		"auth.existingSecretPasswordKey=a":                           "needs auth.existingSecret",
		"service.loadBalancerSourceRanges={192.0.2.0/24}":            "shuts nobody out",
		"networkPolicy.allowExternal=false":                          "networkPolicy.enabled=true",
		"readinessProbe.enabled=false":                               "leave it on",
		"persistentVolumeClaimRetentionPolicy.whenScaled=Delete":     "kubectl scale",
		"persistentVolumeClaimRetentionPolicy.whenDeleted=Delete":    "enabled=true",
		"serviceAccount.create=false,serviceAccount.annotations.a=b": "serviceAccount.create=true",
		"image.registry=a.example,image.repository=b.example/c":      "leave one out",
	} {
		if output, err := runHelm(t, "template", chartDir, "--set", values); err == nil || !strings.Contains(output, want) {
			t.Errorf("%s: %v, %q; want an error with %q", values, err, output, want)
		}
	}
}

func TestASiteThatCouldNotJoinIsRefused(t *testing.T) {
	t.Parallel()
	const west = "site.name=west,site.join={a:7379}"
	for values, want := range map[string]string{
		"site.join={a:7379}":              "set site.name",
		"site.join={a}":                   "join",
		"site.name=west,site.founder=a":   "set site.join",
		west:                              "could found a second cluster",
		west + ",site.founder=" + release: "need different names",
		west + ",site.founder=a":          "the same cluster-secret",
		"site.name=west,config.site=west": "use the value site.name",
	} {
		if output, err := runHelm(t, "template", release, chartDir, "--set", values); err == nil || !strings.Contains(output, want) {
			t.Errorf("%s: %v, %q; want an error with %q", values, err, output, want)
		}
	}
}

func TestConfigHoldsNoSecretAndContradictsNoValue(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"config.requirepass=hunter2":             "key password of a Secret, and name that in auth.existingSecret",
		"config.rescue-password=hunter2":         "DYNARING_RESCUE_PASSWORD",
		"config.acl-user={app on >hunter2}":      "DYNARING_ACL_USER",
		"config.redis-config=masterauth hunter2": "DYNARING_REDIS_CONFIG",
		"config.n=5":                             "use the value copies",
		"config.cache=1GiB":                      "use the value cacheMiB",
		"config.peer-addr=:1":                    "sets config.peer-addr itself",
		"config.http-auth=false,http.auth=true":  "use the value http.auth",
	} {
		output, err := runHelm(t, "template", chartDir, "--set", values)
		if err == nil || !strings.Contains(output, want) || strings.Contains(output, "hunter2") {
			t.Errorf("%s: %v, %q; want an error with %q", values, err, output, want)
		}
	}
}

func TestMemoryLimitFarBelowTheCacheIsRefused(t *testing.T) {
	t.Parallel()
	for limit, refused := range map[string]bool{
		"256Mi": true, "0.3G": true, "900m": true, "300000000": true, "0.5Gi": false, "1e9": false, "1Ti": false,
	} {
		output, err := runHelm(t, "template", chartDir, "--set", "resources.limits.memory="+limit)
		if (err != nil) != refused || strings.Contains(output, "a node needs 528Mi") != refused {
			t.Errorf("%s: %v, %q", limit, err, output)
		}
	}
}

// A changed pod template would restart every pod, and other first nodes could found a second cluster.
func TestScalingLeavesThePodsAlone(t *testing.T) {
	t.Parallel()
	three, nine := render(t).statefulSet().Spec, render(t, "--set=replicas=9").statefulSet().Spec
	if nine.Replicas != 9 || !reflect.DeepEqual(three.Template, nine.Template) {
		t.Errorf("with 3 replicas:\n%+v\nwith 9:\n%+v", three, nine)
	}
}

func TestServicesLeadToTheNodes(t *testing.T) {
	t.Parallel()
	m := render(t, append([]string{"--set=tls.clients.keepPlainPorts=true"}, everything...)...)
	for _, name := range []string{release, release + "-headless"} {
		service := m["Service/"+name]
		if !selects(service, m.statefulSet().Spec.Template) || selects(service, m.scaleDown().Spec.Template) {
			t.Errorf("%s must select the nodes, and not the hook: %v", name, service.Spec.Selector)
		}
		for _, p := range service.Spec.Ports {
			if target := m.nodeContainer().portNumber(p.TargetPort); target != p.Port {
				t.Errorf("port %d of %s leads to %d", p.Port, name, target)
			}
		}
	}
}

func TestOnlyAnUpgradeMakesNodesLeave(t *testing.T) {
	t.Parallel()
	m := render(t)
	for hook, want := range map[string]string{"scale-down": "pre-upgrade", "rollback": "pre-rollback", "release": "pre-upgrade,pre-rollback"} {
		job := m["Job/dynaring-"+hook]
		events, args := job.Metadata.Annotations["helm.sh/hook"], job.Spec.Template.Spec.Containers[0].Args
		if events != want || slices.Contains(args, "--yes") != (hook == "scale-down") {
			t.Errorf("%s runs %q at %s", hook, args, events)
		}
	}
}

func TestPreflightPrecedesUpgradesUnlessSkipped(t *testing.T) {
	t.Parallel()
	if got := render(t).preflight().Metadata.Annotations; got["helm.sh/hook"] != "pre-upgrade" || got["helm.sh/hook-weight"] != "-1" {
		t.Errorf("its annotations are %v", got)
	}
	if m := render(t, "--set=skipPreflight=true"); m.preflight().Kind != "" || m.scaleDown().Kind == "" {
		t.Error("skipPreflight must leave out the preflight hook alone")
	}
}

func TestValuesBecomeFlags(t *testing.T) {
	t.Parallel()
	args := render(t,
		`--set-json=config={"max-clients": 1000000, "redis-config": ["a 1", "b 2"], "http-auth": true}`,
		"--set=backup.s3.url=s3://a/b,backup.schedule=0 3 * * *",
		"--set=clusterView.enabled=true,clusterView.replicaPorts=true",
		"--set=site.name=west,site.founder=a,site.join={a:1,b:2},site.podDomain=west.example,auth.existingSecret=c",
	).nodeContainer().Args
	for _, want := range []string{
		"--max-clients=1000000", "--redis-config=a 1", "--redis-config=b 2", "--http-auth=true",
		"--backup-to=s3://a/b", "--backup-schedule=0 3 * * *", "--s3-instance-role",
		"--cluster-replica-addr=0.0.0.0:19379,0.0.0.0:20379",
		"--site=west", "--first-nodes=a-0,a-1,a-2", "--advertise-host=$(POD_NAME).west.example",
		"--join=dynaring-headless." + domain + ":7379,a:1,b:2",
	} {
		if !slices.Contains(args, want) {
			t.Errorf("%q is not among %q", want, args)
		}
	}
}

func TestCompatibleWith(t *testing.T) {
	t.Parallel()
	if args := render(t, "--set=compatibleWith=0.15").nodeContainer().Args; !slices.Contains(args, "--compatible-with=0.15") {
		t.Errorf("with the value: %q", args)
	}
	if args := render(t).nodeContainer().Args; strings.Contains(strings.Join(args, " "), "compatible-with") {
		t.Errorf("without the value: %q", args)
	}
	if output, err := runHelm(t, "template", chartDir, "--set=compatibleWith=latest"); err == nil || !strings.Contains(output, "compatibleWith") {
		t.Errorf("with a value that is no release: %v, %q", err, output)
	}
}

// A list would repeat the flag, and only its last prefix would count.
func TestStrictPrefixesAreOneString(t *testing.T) {
	t.Parallel()
	args := render(t, `--set-json=config.strict-prefixes="stock: {orders}"`).nodeContainer().Args
	if !slices.Contains(args, "--strict-prefixes=stock: {orders}") {
		t.Errorf("the flags are %q", args)
	}
	for _, value := range []string{`["stock:","lock:"]`, `"stock:*"`, `"stock:,lock:"`} {
		output, err := runHelm(t, "template", chartDir, "--set-json=config.strict-prefixes="+value)
		if err == nil || !strings.Contains(output, "strict-prefixes") {
			t.Errorf("with %s: %v, %.200q", value, err, output)
		}
	}
}

func TestMemoryFollowsTheCache(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"cacheMiB=1024": "3328Mi",
		"cacheMiB=1024,resources.limits.memory=8Gi": "8Gi",
	} {
		if got := render(t, "--set="+values).nodeContainer().Resources.Limits["memory"]; got != want {
			t.Errorf("%s: the limit is %q, want %q", values, got, want)
		}
	}
}

func TestNoValueIsIgnored(t *testing.T) {
	t.Parallel()
	output, err := runHelm(t, append([]string{"template", chartDir}, familiar...)...)
	check(t, err)
	for _, want := range []string{
		`key: "redis-password"`, "example.com/dynaring@sha256:000", "name: pull", `storageClassName: "fast"`, "team: shop", "claim-label",
		"claim-annotation", `serviceAccountName: "mine"`, "192.0.2.0/24", "port: 4711", "my-sidecar", "my-init", "periodSeconds: 17", "cpu: 123m", "whenDeleted: Delete",
	} {
		if !strings.Contains(output, want) {
			t.Errorf("the objects lack %s", want)
		}
	}
	if strings.Contains(output, `key: "password"`) {
		t.Error("some object reads the password from its default key")
	}
	for id, o := range render(t, familiar...) {
		if o.Kind != "" && o.Metadata.Labels["team"] != "shop" {
			t.Errorf("%s lacks the common label", id)
		}
	}
}

// Earlier charts had the registry in the repository, and ignored the global one.
// Values that earlier charts have accepted cannot be refused, so the notes warn of those that do nothing.
func TestHabitsOfOtherCharts(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"persistence.storageClass=-":    `storageClassName: ""`,
		"securityContext.enabled=false": "securityContext:\n            {}",
		"tls.clients.authClients=yes":   "WARNING: clients need no certificates",
		"backup.schedule=1h":            "WARNING: no backups",
		"global.redis.password=a":       "WARNING: global.redis.password",
	} {
		for flag, isWanted := range map[string]bool{values: true, "podSecurityContext.enabled=true": false} {
			output, err := runHelm(t, "install", release, chartDir, "--dry-run=client", "--set", flag)
			if err != nil || strings.Contains(output, want) != isWanted || strings.Contains(output, "enabled: ") {
				t.Errorf("with %s, %q is wanted: %v; error %v:\n%s", flag, want, isWanted, err, output)
			}
		}
	}
}

func TestRepositoryKeepsItsRegistry(t *testing.T) {
	t.Parallel()
	m := render(t, "--set=global.imageRegistry=a.example,image.repository=b.example:5000/dynaring,image.tag=x")
	if got := m.nodeContainer().Image; got != "b.example:5000/dynaring:x" {
		t.Errorf("the image is %s", got)
	}
}

// Kubernetes refuses a request above its limit, and under a quota a pod without a limit.
func TestCPULimit(t *testing.T) {
	t.Parallel()
	for limit, request := range map[string]string{"100m": "100m", "0.2": "0.2", "2": "250m"} {
		m := render(t, "--set=resources.limits.cpu="+limit)
		if got := m.nodeContainer().Resources.Requests["cpu"]; got != request {
			t.Errorf("with a limit of %s, the request is %s", limit, got)
		}
		for id, o := range m {
			if o.Kind == "Job" && o.Spec.Template.Spec.Containers[0].Resources.Limits["cpu"] == "" {
				t.Errorf("%s has no CPU limit", id)
			}
		}
	}
}

func TestCheckHookGetsTheFlags(t *testing.T) {
	t.Parallel()
	args := render(t, "--set=config.durability=one,image.tag=latest")["Job/dynaring-check"].Spec.Template.Spec.Containers[0].Args
	if args[0] != "check" || !slices.Contains(args, "--durability=one") {
		t.Errorf("the hook runs %q", args)
	}
}

func TestAlertsAndDashboard(t *testing.T) {
	t.Parallel()
	m := render(t, monitoringFiles...)
	if len(m["PrometheusRule/"+release].Spec.Groups) == 0 {
		t.Error("the PrometheusRule has no groups")
	}
	if dashboard := m["ConfigMap/"+release+"-dashboard"].Data["dynaring.json"]; !json.Valid([]byte(dashboard)) {
		t.Errorf("the dashboard is not JSON: %.200s", dashboard)
	}
}
