package check

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"helm.sh/helm/v4/pkg/strvals"
)

func TestReadmeExamplesRender(t *testing.T) {
	text, err := os.ReadFile(chart + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := regexp.MustCompile("--set (\\S+)|```yaml([^`]+)").FindAllStringSubmatch(string(text), -1)
	if len(examples) == 0 {
		t.Fatal("the README has no examples")
	}
	for _, example := range examples {
		values := example[2]
		if values == "" {
			if values, err = strvals.ToYAML(example[1]); err != nil {
				t.Fatal(err)
			}
		}
		read(t, values)
	}
}

func TestNumericImageTag(t *testing.T) {
	for _, tag := range []string{"1", "20260101", "v1.10"} {
		if o := read(t, "image: {tag: "+tag+"}"); o.node().Image != "thunderdb:"+tag {
			t.Errorf("tag %s became %s", tag, o.node().Image)
		}
	}
}

func TestRedisClusterValueNamesItsReplacement(t *testing.T) {
	for _, values := range []string{
		"redisCluster: true",
		"{redisCluster: true, redis: true}",
		"{redisCluster: true, redis: true, redisClusterPorts: true}",
	} {
		if _, err := render(t, values); err == nil || !strings.Contains(err.Error(), "redisClusterPorts=true") {
			t.Errorf("%s: got %v, want an error that names redisClusterPorts", values, err)
		}
	}
	// helm upgrade --reuse-values supplies this default of chart 0.4.
	read(t, "redisCluster: false")
}

func TestBackupValues(t *testing.T) {
	o := read(t, `
backup: {target: "/b #1", keep: 0}
serviceAccount: {create: true, annotations: {role: backups}}
extraEnv: [{name: AWS_REGION, value: local}]
extraEnvFrom: [{secretRef: {name: s3}}]
extraVolumes: [{name: b, emptyDir: {}}]
extraVolumeMounts: [{name: b, mountPath: "/b #1"}]`)
	pod, node := o.set.Spec.Template.Spec, o.node()
	for what, ok := range map[string]bool{
		"flags":   slices.Contains(node.Args, "--backup=/b #1") && slices.Contains(node.Args, "--backup-keep=0"),
		"account": pod.ServiceAccountName == o.account.Name && o.account.Annotations["role"] == "backups",
		"env":     node.Env[len(node.Env)-1].Name == "AWS_REGION" && len(node.EnvFrom) == 1,
		"volume":  pod.Volumes[len(pod.Volumes)-1].Name == "b" && node.VolumeMounts[len(node.VolumeMounts)-1].Name == "b",
	} {
		if !ok {
			t.Errorf("wrong %s in %+v", what, pod)
		}
	}
	// helm upgrade --reuse-values from chart 0.1.0 supplies no defaults for these.
	read(t, "{backup: null, serviceAccount: null, extraEnv: null, podLabels: null, podSecurityContext: null}")
}

func TestProbesAndScrapesPresentClientCertificate(t *testing.T) {
	for _, values := range []string{
		"tls: {secret: c, clientAuth: true}",
		"tls: {secret: c}\nextraArgs: [--tls-client-auth]",
		"tls: {secret: c}\nextraEnv: [{name: THUNDERDB_TLS_CLIENT_AUTH, value: 'true'}]",
	} {
		o := read(t, values+"\nserviceMonitor: {enabled: true}")
		node := o.node()
		for name, probe := range map[string]*corev1.Probe{"live": node.LivenessProbe, "ready": node.ReadinessProbe, "startup": node.StartupProbe} {
			if probe.Exec == nil || probe.TimeoutSeconds < 30 || !slices.Equal(probe.Exec.Command, []string{"/thunderdb", "health", "--probe=" + name}) {
				t.Errorf("%s: %s probe is %+v", values, name, probe)
			}
		}
		if !strings.Contains(o.monitor, "keySecret: {name: c,") {
			t.Errorf("%s: no client certificate in\n%s", values, o.monitor)
		}
	}
	if _, err := render(t, "tls: {clientAuth: true}"); err == nil || !strings.Contains(err.Error(), "requires tls.secret") {
		t.Errorf("mTLS without certificates: %v", err)
	}
}

func TestHostSpreadingNeedsNoZoneLabels(t *testing.T) {
	pod := read(t, "affinity: {nodeAffinity: {}}").set.Spec.Template.Spec
	if spread := pod.TopologySpreadConstraints; len(spread) != 1 || spread[0].TopologyKey != corev1.LabelHostname {
		t.Errorf("spread constraints: %+v", spread)
	}
	if pod.Affinity.NodeAffinity == nil || pod.Affinity.PodAntiAffinity == nil {
		t.Errorf("affinity: %+v", pod.Affinity)
	}
}

func TestFeatureLevelIsHeldOnlyOnRequest(t *testing.T) {
	hold := corev1.EnvVar{Name: "THUNDERDB_HOLD_FEATURE_LEVEL", Value: "true"}
	for values, want := range map[string]bool{"": false, "holdFeatureLevel: null": false, "holdFeatureLevel: true": true} {
		if o := read(t, values); slices.Contains(o.node().Env, hold) != want {
			t.Errorf("%q: the variables are %v", values, o.node().Env)
		}
	}
}

func TestLabelsAndUserApplyToAllPods(t *testing.T) {
	const values = "{enabled: true, replicaCount: 4, podLabels: {team: shop}, podSecurityContext: {runAsUser: 1000680000, runAsGroup: 0}}"
	job, err := installed{}.upgrade(t, values)
	if err != nil {
		t.Fatal(err)
	}
	set := read(t, values).set.Spec
	for _, pod := range []corev1.PodTemplateSpec{set.Template, job.Spec.Template} {
		if pod.Labels["team"] != "shop" || pod.Labels["app.kubernetes.io/instance"] != "db" {
			t.Errorf("the labels are %v", pod.Labels)
		}
		if c := pod.Spec.SecurityContext; *c.RunAsUser != 1000680000 || *c.RunAsGroup != 0 || *c.FSGroup != 65532 {
			t.Errorf("the security context is %v", c)
		}
	}
	if set.Selector.MatchLabels["team"] != "" {
		t.Error("podLabels changes the selector, which is immutable")
	}
	if _, err := render(t, "podLabels: {app.kubernetes.io/name: x}"); err == nil || !strings.Contains(err.Error(), "podLabels cannot set") {
		t.Errorf("a label of the selector: %v", err)
	}
}

func TestTemporaryFilesGoToTheDataVolumeByDefault(t *testing.T) {
	onDataVolume := corev1.EnvVar{Name: "TMPDIR", Value: "/data"}
	for values, want := range map[string]bool{
		"": true,
		"extraVolumeMounts: [{name: t, mountPath: /tmp/}]": false,
		"extraEnv: [{name: TMPDIR, value: /scratch}]":      false,
	} {
		if o := read(t, values); slices.Contains(o.node().Env, onDataVolume) != want {
			t.Errorf("%q: the variables are %v", values, o.node().Env)
		}
	}
}
