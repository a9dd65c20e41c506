package remedy

import (
	"slices"
	"strings"
	"testing"
)

func TestRenderUsesTheCommandsOfTheDeployment(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		deployment Deployment
		remedy     Remedy
		want       string
	}{
		{Unknown, Start("a", "b"), "Start a and b"},
		{"of-a-later-release", StartIt("a"), "Start it"},
		{Compose, StartIt("thunder2"), "Start it with `docker compose up -d thunder2`"},
		{Compose, Start("thunder4", "thunder5"), "Start thunder4 and thunder5 with `docker compose up -d thunder4 thunder5`"},
		{Compose, Start("thunder4", "thunder4x"), "Start thunder4 and thunder4x"},
		{Compose, Stop("thunder4"), "Stop thunder4 with `docker compose stop thunder4`"},
		{Compose, Stop("node-1"), "Stop node-1"},
		{ComposeMachines, Stop("a"), "Stop a with `docker compose stop` on its machine"},
		{
			Kubernetes, StartIt("db-2"),
			"Start it (after a scale-down or rollback, restore the number of pods with `kubectl scale statefulset NAME --replicas=N`; " +
				"otherwise `kubectl describe pod db-2` shows the cause)",
		},
		{Kubernetes, Add(2, "--join a"), "Start 2 more nodes by scaling the StatefulSet up (replicaCount in the Helm chart)"},
		{Kubernetes, Replace("db-2", "--data-dir DIR"), "`kubectl -n NAMESPACE delete pvc/data-db-2 pod/db-2`"},
		{Kubernetes, Empty("db-2", "--data-dir DIR"), "Give db-2 an empty store with `kubectl -n NAMESPACE delete pvc/data-db-2 pod/db-2`"},
		{Systemd, Empty("a", "--data-dir DIR"), "Restart a with an empty store (--data-dir DIR)"},
		{Systemd, Start("a", "b"), "Start a and b with `systemctl start thunderdb` on their machines"},
		{Systemd, ForceForget("a"), "`thunderdb forget a --force`"},
	} {
		if got := Advise("%v", test.remedy).Render(test.deployment); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestLastResortStaysLast(t *testing.T) {
	t.Parallel()
	a := Advise("%v.", Start("a")).Then(LastResort("run %v.", ForceRecover()))
	a = Advise("%v %v, or %v.", a, MoreSpace("b"), Manual(Wait, "wait for 100%v")).Then(Advice{})
	const want = "Start a. Give the store of b more space, or wait for 100%v. As a last resort, run `thunderdb recover --force`."
	if got := a.Render(Unknown); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := a.Remedies(); len(got) != 4 || got[3] != ForceRecover() {
		t.Errorf("the remedies are %v", got)
	}
}

func TestAdviceComparesByContent(t *testing.T) {
	t.Parallel()
	build := func(nodes ...string) Advice { return Advise("%v: %v.", Start(nodes...), []int{1}) }
	seen := map[Advice]bool{build("a", "b"): true}
	if !seen[build("a", "b")] || seen[build("a", "c")] {
		t.Error("equality does not follow the content")
	}
	if empty := Advise("%v", ""); empty != (Advice{}) || !empty.IsZero() {
		t.Error("empty advice is not the zero value")
	}
}

func TestRemedyKeepsTheNodesThatItsPhraseOmits(t *testing.T) {
	t.Parallel()
	nodes := strings.Fields("a b c d e f")
	a := Advise("%v.", MoreSpace(nodes...))
	if got := a.Render(Unknown); got != "Give the stores of a, b, c, d and 2 others more space." {
		t.Errorf("got %q", got)
	}
	if !slices.Equal(a.Remedies()[0].Nodes(), nodes) || !a.Has(AddSpace, "f") || a.Has(AddSpace, "f", "g") || a.Has(StartNodes) {
		t.Errorf("the remedies are %v", a)
	}
}
