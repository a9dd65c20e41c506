package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Rules set a problem's Advice, and never its Do. Each exported function that returns problems ends with render.

// render sets Do in the problems whose advice is new.
func render(problems []Problem, stats map[string]Stats) []Problem {
	deployment := remedy.Deployment(deploymentOf(stats))
	for i := range problems {
		if p := &problems[i]; p.Do == "" {
			p.Do = p.Advice.Render(deployment)
		}
	}
	return problems
}

// advice returns the advice of any problem. One that a caller has built may have only Do.
func (p *Problem) advice() remedy.Advice {
	if p.Advice.IsZero() {
		return remedy.Advise("%v", p.Do)
	}
	return p.Advice
}

// replaceAdvice changes the advice of a problem that may have been rendered already.
func (p *Problem) replaceAdvice(advice remedy.Advice) {
	p.Advice = advice
	p.Do = ""
	p.Transient = false
}

// needsAction reports whether a problem affects the state and has advice.
func needsAction(p Problem) bool { return p.State != OK && !p.advice().IsZero() }

// isDiagnosed reports whether the advice says more than where to look.
func (p *Problem) isDiagnosed() bool {
	remedies := p.Advice.Remedies()
	for _, r := range remedies {
		if r.Action != remedy.Investigate && r.Action != remedy.ResolveOther {
			return true
		}
	}
	return len(remedies) == 0
}

// investigate is the advice for a fault of a node whose remedy is not known.
func investigate(name string) remedy.Advice {
	text := fmt.Sprintf("Check the log of %s for the cause, and that it can reach the --peer addresses of the other members.", name)
	return remedy.Manual(remedy.Investigate, text, name)
}

// reach is the advice for a node that gets no answer from another one.
func reach(from, to string) remedy.Advice {
	text := fmt.Sprintf("Check that %s is not overloaded and that %s can reach its --peer address. "+
		"If either uses TLS, both need valid certificates from the same CA (--tls-ca), or --tls-optional while you enable TLS.", to, from)
	return remedy.Manual(remedy.CheckNetwork, text, to)
}

func checkDisk(name string) remedy.Advice {
	return remedy.Manual(remedy.CheckDisk, fmt.Sprintf("Check the disk or storage server of %s.", name), name)
}

// freeSpace is the usual advice for full stores.
func freeSpace(names ...string) remedy.Advice {
	return remedy.Advise("%v, or %v.", remedy.MoreSpace(names...), deleteKeys())
}

func deleteKeys() remedy.Advice { return remedy.Manual(remedy.DeleteKeys, "delete unneeded keys") }
