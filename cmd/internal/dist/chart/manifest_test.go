package chart

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/dynaring/dynaring/storage/testenv"
)

const (
	packagingDir = "../../../../packaging"
	chartDir     = packagingDir + "/helm/dynaring"

	release   = "dynaring"
	namespace = "shop"
)

// object has those fields of Kubernetes's objects that the tests use.
type object struct {
	Kind     string
	Metadata metadata
	Data     map[string]string // of a ConfigMap or a Secret
	Spec     struct {
		// Of a StatefulSet or a Job.
		Replicas             int
		ServiceName          string `yaml:"serviceName"`
		BackoffLimit         int    `yaml:"backoffLimit"`
		Template             podTemplate
		VolumeClaimTemplates []struct{ Metadata metadata } `yaml:"volumeClaimTemplates"`

		// Of a Service.
		Selector                 map[string]any
		PublishNotReadyAddresses bool `yaml:"publishNotReadyAddresses"`
		Ports                    []struct {
			Port       int
			TargetPort string `yaml:"targetPort"`
		}

		Endpoints []endpoint // of a ServiceMonitor
		Groups    []any      // of a PrometheusRule
	}
}

type metadata struct {
	Name                string
	Labels, Annotations map[string]string
}

type podTemplate struct {
	Metadata metadata
	Spec     struct {
		Containers []container
		Volumes    []volume
	}
}

type container struct {
	Args  []string
	Env   []envVar
	Ports []struct {
		Name          string
		ContainerPort int `yaml:"containerPort"`
	}
	StartupProbe   probe `yaml:"startupProbe"`
	LivenessProbe  probe `yaml:"livenessProbe"`
	ReadinessProbe probe `yaml:"readinessProbe"`
	VolumeMounts   []struct {
		Name      string
		MountPath string `yaml:"mountPath"`
		ReadOnly  bool   `yaml:"readOnly"`
	} `yaml:"volumeMounts"`
	SecurityContext struct {
		ReadOnlyRootFilesystem bool `yaml:"readOnlyRootFilesystem"`
	} `yaml:"securityContext"`
	Resources struct{ Requests, Limits map[string]string }
}

// portNumber returns the number of a named port; 0 if there is none.
func (c container) portNumber(name string) int {
	for _, p := range c.Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	return 0
}

type envVar struct {
	Name, Value string
	ValueFrom   struct {
		FieldRef *struct {
			FieldPath string `yaml:"fieldPath"`
		} `yaml:"fieldRef"`
		SecretKeyRef    *keyRef `yaml:"secretKeyRef"`
		ConfigMapKeyRef *keyRef `yaml:"configMapKeyRef"`
	} `yaml:"valueFrom"`
}

type keyRef struct {
	Name, Key string
	Optional  bool
}

type probe struct {
	HTTPGet struct{ Path, Port string } `yaml:"httpGet"`
}

type volume struct {
	Name   string
	Secret *struct {
		SecretName string `yaml:"secretName"`
		Optional   bool
		Items      []struct{ Key, Path string }
	}
	PersistentVolumeClaim *struct {
		ClaimName string `yaml:"claimName"`
	} `yaml:"persistentVolumeClaim"`
}

type endpoint struct {
	Port, Path, Scheme string
	BasicAuth          struct{ Username, Password keyRef } `yaml:"basicAuth"`
	TLSConfig          struct {
		ServerName string `yaml:"serverName"`
		CA, Cert   struct{ Secret keyRef }
		KeySecret  keyRef `yaml:"keySecret"`
	} `yaml:"tlsConfig"`
}

// manifest is what helm renders, by KIND/NAME.
type manifest map[string]object

func (m manifest) statefulSet() object {
	for _, o := range m {
		if o.Kind == "StatefulSet" {
			return o
		}
	}
	return object{}
}

// name returns the name of the StatefulSet, with which those of the other objects begin.
func (m manifest) name() string      { return m.statefulSet().Metadata.Name }
func (m manifest) scaleDown() object { return m["Job/"+m.name()+"-scale-down"] }
func (m manifest) preflight() object { return m["Job/"+m.name()+"-preflight"] }

func (m manifest) nodeContainer() container {
	return m.statefulSet().Spec.Template.Spec.Containers[0]
}

// runHelm returns what helm prints: its errors and warnings only if it fails.
func runHelm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	cmd := exec.Command(testenv.Need(t, "helm"), args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	output, err := cmd.Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		output = append(output, exit.Stderr...)
	}
	return string(output), err
}

// render returns the chart's objects for flags of helm, such as --set.
func render(t *testing.T, flags ...string) manifest {
	t.Helper()
	output, err := runHelm(t, append([]string{"template", release, chartDir, "-n", namespace}, flags...)...)
	if err != nil {
		t.Fatalf("helm template %v: %v\n%s", flags, err, output)
	}
	m := manifest{}
	for documents := yaml.NewDecoder(strings.NewReader(output)); ; {
		var o object
		if err := documents.Decode(&o); errors.Is(err, io.EOF) {
			return m
		} else if err != nil {
			t.Fatalf("%v in:\n%s", err, output)
		}
		m[o.Kind+"/"+o.Metadata.Name] = o
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
