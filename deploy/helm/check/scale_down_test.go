package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
)

// installed answers the chart's lookups for a release of five pods.
type installed struct {
	dynamic.NamespaceableResourceInterface
	left, joining []string // They hold the ordinals of the pods that are not ready.
}

func (c installed) GetClientFor(_, _ string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return c, true, nil
}

func (c installed) Namespace(string) dynamic.ResourceInterface { return c }

func (c installed) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	text := "spec: {replicas: 5}"
	if ordinal, isPod := strings.CutPrefix(name, "db-thunderdb-"); isPod {
		started := !slices.Contains(c.joining, ordinal)
		ready := "True"
		if !started || slices.Contains(c.left, ordinal) {
			ready = "False"
		}
		text = fmt.Sprintf(`
spec: {serviceAccountName: default}
status:
  podIP: 192.0.2.%s
  conditions: [{type: Ready, status: %q}]
  containerStatuses: [{name: thunderdb, started: %t, state: {running: {startedAt: "2027-01-01T00:00:00Z"}}}]`, ordinal, ready, started)
	}
	object := new(unstructured.Unstructured)
	return object, yaml.Unmarshal([]byte(text), &object.Object)
}

// upgrade returns the job that an upgrade runs first, which is empty if there is none.
func (c installed) upgrade(t *testing.T, values string) (job batchv1.Job, err error) {
	t.Helper()
	loaded, err := loader.Load(chart)
	if err != nil {
		t.Fatal(err)
	}
	set := map[string]any{}
	if err := yaml.Unmarshal([]byte(values), &set); err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(loaded, set, common.ReleaseOptions{Name: "db", Namespace: "shop", IsUpgrade: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	files, err := engine.RenderWithClientProvider(loaded, all, c)
	if err != nil {
		return job, err
	}
	err = yaml.UnmarshalStrict([]byte(files["thunderdb/templates/scale-down-check.yaml"]), &job)
	return job, err
}

func TestScaleDownFirstChecksThatTheDataFits(t *testing.T) {
	job, err := installed{}.upgrade(t, "{replicaCount: 4, tls: {secret: certs}, nodeSelector: {pool: db}}")
	if err != nil || job.Annotations["helm.sh/hook"] != "pre-upgrade" {
		t.Fatalf("got %+v, %v", job, err)
	}
	pod := job.Spec.Template.Spec
	alias := pod.HostAliases[0]
	want := []string{"leave", "--dry-run", "--addr=" + alias.Hostnames[0] + ":8080"}
	if !slices.Equal(pod.Containers[0].Args[:3], want) || alias.IP != "192.0.2.4" || pod.Volumes[1].Secret.SecretName != "certs" {
		t.Errorf("the job does not ask the last pod: %+v", pod)
	}
	for name, service := range read(t, "").services {
		if labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(job.Spec.Template.Labels)) {
			t.Errorf("service %s sends requests to the job", name)
		}
	}
}

func TestUnsafeScaleDownIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		pods           installed
		values, member string
	}{
		"several members":       {installed{}, "replicaCount: 3", "db-thunderdb-3, db-thunderdb-4"},
		"one of the last two":   {installed{left: []string{"2", "3", "4"}}, "replicaCount: 1", "db-thunderdb-1"},
		"restarted after leave": {installed{joining: []string{"3", "4"}}, "replicaCount: 3", "db-thunderdb-3, db-thunderdb-4"},
	} {
		_, err := test.pods.upgrade(t, test.values)
		if err == nil || !strings.Contains(err.Error(), "stopping "+test.member+" can make keys unavailable") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOtherUpgradesRunNoCheck(t *testing.T) {
	for values, c := range map[string]installed{
		"replicaCount: 5": {},
		"replicaCount: 7": {},
		"replicaCount: 4": {left: []string{"4"}},
		"replicaCount: 1": {left: []string{"1", "2", "3", "4"}},
		"{replicaCount: 3, skipScaleDownCheck: true}": {},
	} {
		if job, err := c.upgrade(t, values); err != nil || job.Name != "" {
			t.Errorf("%s: got job %q, %v", values, job.Name, err)
		}
	}
}
