package remedy

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// Render returns the sentences of the advice, with the commands of a deployment.
func (a Advice) Render(d Deployment) string {
	var out strings.Builder
	for _, p := range a.parts() {
		beginsSentence := out.Len() == 0 || strings.HasSuffix(out.String(), ". ")
		switch {
		case p.remedy.Action == "":
			out.WriteString(p.text)
		case p.remedy.wording != "":
			out.WriteString(p.remedy.wording)
		case beginsSentence:
			phrase := p.remedy.phrase(d)
			out.WriteString(strings.ToUpper(phrase[:1]) + phrase[1:])
		default:
			out.WriteString(p.remedy.phrase(d))
		}
	}
	return out.String()
}

// phrase returns the standard words for a remedy. They begin with an ASCII character.
func (r Remedy) phrase(d Deployment) string {
	nodes := r.Nodes()
	object := ListNames(nodes)
	if r.pronoun {
		object = "it"
	}
	switch r.Action {
	case StartNodes:
		return "start " + object + d.howToStart(nodes)
	case StopNodes:
		return "stop " + object + d.howToStop(nodes)
	case AddNodes:
		more := english.Plural(r.Count, "more node", "")
		if d == Kubernetes {
			return "start " + more + " by scaling the StatefulSet up (replicaCount in the Helm chart)"
		}
		return "start " + more + " with " + r.flags
	case EmptyStore:
		if d == Kubernetes {
			return "give " + object + " an empty store with " + recreatePod(r.nodes)
		}
		return "restart " + object + " with an empty store (" + r.flags + ")"
	case ReplaceMember:
		if d == Kubernetes {
			return recreatePod(r.nodes)
		}
	case AddSpace:
		return fmt.Sprintf("give the %s of %s more space", english.PluralWord(len(nodes), "store", ""), object)
	}
	return "`" + r.Command() + "`"
}
