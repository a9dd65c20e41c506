// Package check renders the chart as helm does, and reads the result as Kubernetes does. It is
// a module of its own, since helm needs more modules than ThunderDB.
package check

import (
	"maps"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
)

const chart = "../thunderdb"

const notesFile = "thunderdb/templates/NOTES.txt"

// renderFiles returns the output of each template, or the error that helm shows.
func renderFiles(t *testing.T, values string) (map[string]string, error) {
	t.Helper()
	c, err := loader.Load(chart)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	set := map[string]any{}
	if err := yaml.Unmarshal([]byte(values), &set); err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(c, set, common.ReleaseOptions{Name: "db", Namespace: "shop", IsInstall: true}, nil)
	if err != nil {
		return nil, err
	}
	return engine.Render(c, all)
}

// render returns what the chart makes of values, in YAML, or the error that helm shows.
func render(t *testing.T, values string) (string, error) {
	t.Helper()
	files, err := renderFiles(t, values)
	if err != nil {
		return "", err
	}
	delete(files, notesFile)
	var out []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		out = append(out, files[name])
	}
	return strings.Join(out, "\n---\n"), nil
}

// objects are what the chart makes, but for the ServiceMonitor, whose type is not Kubernetes's own.
type objects struct {
	set      appsv1.StatefulSet
	services map[string]corev1.Service
	budget   policyv1.PodDisruptionBudget
	monitor  string
	account  corev1.ServiceAccount
}

// read takes no field that Kubernetes does not know.
func read(t *testing.T, values string) objects {
	t.Helper()
	text, err := render(t, values)
	if err != nil {
		t.Fatal(err)
	}
	out := objects{services: map[string]corev1.Service{}}
	for doc := range strings.SplitSeq(text, "\n---\n") {
		var head struct{ Kind string }
		if err := yaml.Unmarshal([]byte(doc), &head); err != nil {
			t.Fatalf("%v in\n%s", err, doc)
		}
		switch head.Kind {
		case "":
		case "StatefulSet":
			err = yaml.UnmarshalStrict([]byte(doc), &out.set)
		case "Service":
			var s corev1.Service
			err = yaml.UnmarshalStrict([]byte(doc), &s)
			out.services[s.Name] = s
		case "PodDisruptionBudget":
			err = yaml.UnmarshalStrict([]byte(doc), &out.budget)
		case "ServiceAccount":
			err = yaml.UnmarshalStrict([]byte(doc), &out.account)
		case "ServiceMonitor":
			out.monitor = doc
		default:
			t.Errorf("a %s is not looked at", head.Kind)
		}
		if err != nil {
			t.Errorf("%s: %v in\n%s", head.Kind, err, doc)
		}
	}
	return out
}

func (o *objects) node() *corev1.Container { return &o.set.Spec.Template.Spec.Containers[0] }

// No node is ready without the others, so they are started together, and find each other before.
func TestNodesFindEachOther(t *testing.T) {
	o := read(t, "")
	seeds := "--join=db-thunderdb-0.db-thunderdb-nodes.shop.svc:7946,db-thunderdb-1.db-thunderdb-nodes.shop.svc:7946,db-thunderdb-2.db-thunderdb-nodes.shop.svc:7946"
	if args := o.node().Args; !slices.Contains(args, seeds) || !slices.Contains(args, "--bootstrap-expect=2") {
		t.Errorf("the nodes are started with %q", args)
	}
	if o.set.Name != "db-thunderdb" || o.set.Spec.ServiceName != "db-thunderdb-nodes" {
		t.Errorf("the seeds are no names of pods: %s, %s", o.set.Name, o.set.Spec.ServiceName)
	}
	if found := o.services["db-thunderdb-nodes"].Spec; !found.PublishNotReadyAddresses || found.ClusterIP != "None" {
		t.Errorf("the seeds have no addresses: %+v", found)
	}
	if o.set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("the second node is not started before the first is ready")
	}
}

func TestHealth(t *testing.T) {
	o := read(t, "")
	node := o.node()
	for path, probe := range map[string]*corev1.Probe{"/livez": node.LivenessProbe, "/readyz": node.ReadinessProbe, "/startupz": node.StartupProbe} {
		if probe == nil || probe.HTTPGet.Path != path || probe.HTTPGet.Scheme != "HTTP" {
			t.Errorf("%s: %+v", path, probe)
		}
	}
	if node.Lifecycle == nil || !slices.Equal(node.Lifecycle.PreStop.Exec.Command, []string{"/thunderdb", "status", "--wait", "--allow-pending", "--timeout=2m"}) ||
		*o.set.Spec.Template.Spec.TerminationGracePeriodSeconds < 120+10 {
		t.Errorf("a node is restarted while another lacks copies: %+v", node.Lifecycle)
	}
	// One node alone never has all copies, so there is nothing to wait for.
	if o := read(t, "replicaCount: 1"); o.node().Lifecycle != nil {
		t.Errorf("a single node waits for %v", o.node().Lifecycle.PreStop)
	}
}

// everything turns on what is off by default.
const everything = `
replicaCount: 5
tls: {secret: certs}
redis: true
sentinel: true
redisClusterPorts: true
clients: true
serviceMonitor: {enabled: true, labels: {release: prometheus}}
persistence: {size: 1Ti, storageClass: fast}
extraArgs: [--transfer-rate=64MiB]
`

// What names another part of the chart names one that there is.
func TestNames(t *testing.T) {
	for _, values := range []string{"", everything} {
		o := read(t, values)
		pod, node := o.set.Spec.Template, o.node()
		for _, selector := range []map[string]string{
			o.set.Spec.Selector.MatchLabels, o.budget.Spec.Selector.MatchLabels,
			o.services["db-thunderdb-nodes"].Spec.Selector, o.services["db-thunderdb"].Spec.Selector,
		} {
			if !maps.Equal(selector, pod.Labels) {
				t.Errorf("%v selects no pod: they have %v", selector, pod.Labels)
			}
		}
		ports, volumes := map[string]bool{}, map[string]bool{}
		for _, p := range node.Ports {
			ports[p.Name] = true
		}
		for _, s := range o.services {
			for _, p := range s.Spec.Ports {
				if !ports[p.TargetPort.StrVal] {
					t.Errorf("service %s leads to port %s, which no pod has", s.Name, p.TargetPort.StrVal)
				}
			}
		}
		for _, v := range pod.Spec.Volumes {
			volumes[v.Name] = true
		}
		for _, v := range o.set.Spec.VolumeClaimTemplates {
			volumes[v.Name] = true
		}
		for _, m := range node.VolumeMounts {
			if !volumes[m.Name] {
				t.Errorf("there is no volume %s", m.Name)
			}
		}
	}
}

func TestOptions(t *testing.T) {
	o := read(t, everything)
	node := o.node()
	if *o.set.Spec.Replicas != 5 || strings.Count(strings.Join(node.Args, " "), ":7946,") != 2 {
		t.Errorf("more nodes changed the seeds, which would restart all: %q", node.Args)
	}
	if node.ReadinessProbe.HTTPGet.Scheme != "HTTPS" || !strings.Contains(o.monitor, "scheme: https") {
		t.Error("a node that speaks TLS is asked without")
	}
	if !strings.Contains(o.monitor, "replacement: shop/db-thunderdb}") {
		t.Errorf("the alerts do not know the cluster as a job of its own:\n%s", o.monitor)
	}
	for _, want := range []string{"--redis=0.0.0.0:6379", "--sentinel=0.0.0.0:26379", "--redis-cluster-addr=0.0.0.0:7000", "--tokens=/etc/thunderdb/secret/clients", "--transfer-rate=64MiB"} {
		if !slices.Contains(node.Args, want) {
			t.Errorf("no %s in %q", want, node.Args)
		}
	}
	for values, want := range map[string]string{
		everything: "$(POD_NAME).db-thunderdb-nodes.shop.svc:6379", everything + "sentinelAdvertise: $(POD_IP):7000": "$(POD_IP):7000",
	} {
		got, with := "", read(t, values)
		for _, env := range with.node().Env {
			if env.Name == "THUNDERDB_SENTINEL_ADVERTISE" {
				got = env.Value
			}
		}
		if got != want {
			t.Errorf("Sentinel advertises %q, want %q", got, want)
		}
	}
	if read(t, "").monitor != "" {
		t.Error("by default a ServiceMonitor is made, which most clusters do not know")
	}
	var monitor map[string]any
	if err := yaml.Unmarshal([]byte(o.monitor), &monitor); err != nil || !strings.Contains(o.monitor, "release: prometheus") {
		t.Errorf("%v in\n%s", err, o.monitor)
	}
}

// What is misspelt is refused, and named.
func TestMisspelt(t *testing.T) {
	if _, err := render(t, "replicas: 5"); err == nil || !strings.Contains(err.Error(), "replicas") {
		t.Errorf("%v", err)
	}
}

func TestNotesWaitOnlyForWhatWillHappen(t *testing.T) {
	const commands = "rollout status statefulset/db-thunderdb\n  kubectl -n shop exec db-thunderdb-0 -- /thunderdb status"
	for count, want := range map[string]string{"1": commands + "\n", "2": commands + "\n", "3": commands + " --wait\n"} {
		files, err := renderFiles(t, "replicaCount: "+count)
		if err != nil || !strings.Contains(files[notesFile], want) {
			t.Errorf("%s pods: %v\n%s", count, err, files[notesFile])
		}
	}
}
