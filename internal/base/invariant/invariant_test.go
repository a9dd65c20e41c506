package invariant

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestViolationEndsTheProcessDespiteRecover(t *testing.T) {
	t.Parallel()
	const childVariable = "INVARIANT_TEST_CHILD"
	if os.Getenv(childVariable) != "" {
		defer func() { _ = recover() }()
		OnlyRises("the fence", 7, 5)
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childVariable+"=1")
	output, err := child.CombinedOutput()
	if err == nil {
		t.Error("the process succeeded")
	}
	for _, want := range []string{"panic: invariant violated: the fence only rises: from 7 to 5", t.Name()} {
		if !strings.Contains(string(output), want) {
			t.Errorf("the output lacks %q:\n%s", want, output)
		}
	}
}

func TestOnlyRisesAcceptsEqualAndHigherNumbers(t *testing.T) {
	t.Parallel()
	OnlyRises("the fence", 7, 7)
	OnlyRises("the fence", 7, 8)
}
