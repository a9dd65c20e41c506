package chaos

import (
	"net/http"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

func TestWrongAuditFailsTheVerdict(t *testing.T) {
	t.Parallel()
	audit := func(b *bank, balances string) {
		var results []client.BatchResult
		for balance := range strings.FieldsSeq(balances) {
			r := client.BatchResult{Op: "get", Key: new("k"), Status: http.StatusOK, Value: &balance}
			if balance == "-" {
				r.Status, r.Value = http.StatusNotFound, nil
			}
			results = append(results, r)
		}
		b.record(results)
	}
	for balances, fault := range map[string]string{
		"0 10": "", "5 6": "the total is 11", "-1 11": `k holds "-1"`, "x 10": `k holds "x"`, "- 10": "k is missing",
	} {
		b := &bank{counts: BankCounts{Expected: 10}}
		audit(b, balances)
		audit(b, "5 5") // a later correct total does not hide it
		v := Verdict{Bank: b.snapshot()}
		var out strings.Builder
		if err := v.Print(&out); err != nil || v.Failed() != (fault != "") || !strings.Contains(out.String(), fault) {
			t.Errorf("%s: failed %t, %v:\n%s", balances, v.Failed(), err, &out)
		}
	}
}
