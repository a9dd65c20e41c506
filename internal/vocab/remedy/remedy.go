// Package remedy describes what an operator can do about a problem. A [Remedy] is one action with the nodes that it
// applies to, and [Advice] places remedies in sentences. Programs inspect the remedies, and never the text, which
// [Advice.Render] produces last with the commands of a [Deployment].
//
// [ListNames] and [DistinctNames] format the names in status messages.
package remedy

import (
	"strconv"
	"strings"
)

// Action is the type of a remedy.
type Action string

// The actions that have a constructor, and a standard phrase.
const (
	StartNodes     Action = "start nodes"
	StopNodes      Action = "stop nodes"
	AddNodes       Action = "add nodes"
	AddSpace       Action = "add space"
	EmptyStore     Action = "empty store"
	ForgetMember   Action = "forget"
	ForgetByForce  Action = "forget by force"
	ReplaceMember  Action = "replace"
	RecoverData    Action = "recover"
	RecoverByForce Action = "recover by force"
	CancelChange   Action = "cancel"
	ChangeReplicas Action = "change replicas"
)

// The actions without a command, for [Manual]. Their nodes are those on which the operator acts.
const (
	AllowTraffic      Action = "allow traffic" // Its nodes are the senders, and the problem's node is the receiver.
	AllowUDP          Action = "allow UDP"
	ChangeSettings    Action = "change settings"
	CheckCPU          Action = "check CPU"
	CheckDisk         Action = "check disk"
	CheckNetwork      Action = "check network"
	CorrectSeeds      Action = "correct seeds"
	CorrectToken      Action = "correct token"
	DeleteKeys        Action = "delete keys"
	ImportFile        Action = "import file"
	Investigate       Action = "investigate" // The cause is unknown, so the remedy only says where to look.
	LowerMTU          Action = "lower MTU"
	MergeClusters     Action = "merge clusters"
	ReduceLoad        Action = "reduce load"
	RenewCertificate  Action = "renew certificate"
	RepeatChange      Action = "repeat change"
	ResolveOther      Action = "resolve other problem" // The problem is a symptom of another one.
	RestartNodes      Action = "restart nodes"
	StartSeeds        Action = "start seeds"
	SynchronizeClocks Action = "synchronize clocks"
	Unblock           Action = "unblock" // The advice quotes the error that stops a task.
	Upgrade           Action = "upgrade"
	Wait              Action = "wait"
)

// Remedy is one thing that an operator can do. It is comparable.
type Remedy struct {
	Action Action
	// Count is the number of nodes for AddNodes, and the replication factor for ChangeReplicas.
	Count int

	nodes   string // The names are joined with nameSeparator.
	flags   string // New nodes need these flags.
	pronoun bool   // The phrase calls its node "it".
	wording string // If set, it replaces the standard phrase.
}

const nameSeparator = "\x00"

func on(action Action, nodes ...string) Remedy {
	return Remedy{Action: action, nodes: strings.Join(nodes, nameSeparator)}
}

// Start is the remedy "start n1 and n2", followed by the deployment's command.
func Start(nodes ...string) Remedy { return on(StartNodes, nodes...) }

// StartIt is the remedy "start it", for the node that the problem is about.
func StartIt(node string) Remedy {
	r := Start(node)
	r.pronoun = true
	return r
}

// Stop is the remedy "stop n1", followed by the command after which the deployment does not restart it.
func Stop(nodes ...string) Remedy { return on(StopNodes, nodes...) }

// Add is the remedy "start 2 more nodes with FLAGS".
func Add(count int, flags string) Remedy { return Remedy{Action: AddNodes, Count: count, flags: flags} }

// MoreSpace is the remedy "give the store of n1 more space".
func MoreSpace(nodes ...string) Remedy { return on(AddSpace, nodes...) }

// Empty is the remedy "restart n1 with an empty store (FLAGS)".
func Empty(node, flags string) Remedy {
	r := on(EmptyStore, node)
	r.flags = flags
	return r
}

// Forget is the command that removes a member that is down.
func Forget(member string) Remedy { return on(ForgetMember, member) }

// ForceForget is the command that removes a member and all others that are down, even if that loses data.
func ForceForget(member string) Remedy { return on(ForgetByForce, member) }

// Replace is the command that starts a new node, with the given flags, in place of a member.
func Replace(member, flags string) Remedy {
	r := on(ReplaceMember, member)
	r.flags = flags
	return r
}

// Recover is the command that continues with the data that is left.
func Recover() Remedy { return on(RecoverData) }

// ForceRecover is the command that also continues without the members that are down.
func ForceRecover() Remedy { return on(RecoverByForce) }

// Cancel is the command that undoes the rebalance in progress.
func Cancel() Remedy { return on(CancelChange) }

// SetReplicas is the command that changes the replication factor.
func SetReplicas(replicas int) Remedy { return Remedy{Action: ChangeReplicas, Count: replicas} }

// Nodes returns the names of all nodes that the remedy applies to, even if its phrase abbreviates them.
func (r Remedy) Nodes() []string {
	if r.nodes == "" {
		return nil
	}
	return strings.Split(r.nodes, nameSeparator)
}

// Command returns the thunderdb command that carries out the remedy, or "" if there is none.
func (r Remedy) Command() string {
	switch r.Action {
	case ForgetMember:
		return "thunderdb forget " + r.nodes
	case ForgetByForce:
		return "thunderdb forget " + r.nodes + " --force"
	case ReplaceMember:
		return "thunderdb serve --replace " + r.nodes + " " + r.flags + " ..."
	case RecoverData:
		return "thunderdb recover"
	case RecoverByForce:
		return "thunderdb recover --force"
	case CancelChange:
		return "thunderdb cancel"
	case ChangeReplicas:
		return "thunderdb replicas " + strconv.Itoa(r.Count)
	}
	return ""
}
