package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/store/unreadable"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

// Process describes the parts of a node's process that can need attention apart from its data.
type Process struct {
	// CertExpiry is when the node's TLS certificate expires, and CAExpiry when the first of its
	// root and intermediate CAs does. Both are zero without TLS.
	CertExpiry time.Time `json:"cert_expiry,omitzero"`
	CAExpiry   time.Time `json:"ca_expiry,omitzero"`
	// BackupError describes a failing or overdue backup schedule.
	BackupError string `json:"backup_error,omitempty"`
	// SizeRefusals counts the requests that exceeded the value limit, the last of them at LastSizeRefusal.
	SizeRefusals    int64     `json:"size_refusals,omitempty"`
	LastSizeRefusal time.Time `json:"last_size_refusal,omitzero"`
	// MaxValue is the value limit in effect, in bytes.
	MaxValue int `json:"max_value,omitempty"`
	// Load describes how busy the node is, or is nil.
	Load *Load `json:"load,omitempty"`
	// Unreadable lists the damaged keys that the node has met, or is nil.
	Unreadable *unreadable.Report `json:"unreadable,omitempty"`
	// Deployment is how the node is run, or "" if that is unknown.
	Deployment Deployment `json:"deployment,omitempty"`
	// Console is the node's --console-advertise as host:port or :port, or "".
	Console string `json:"console,omitempty"`
}

// The alerts in deploy/prometheus use the same thresholds.
const (
	expiryNotice  = 30 * 24 * time.Hour
	minFreeShare  = 1 - sizing.NearlyFull
	refusalNotice = time.Hour
)

// Warnings returns the problems that need action but do not affect availability yet. They leave
// the state OK, because the fix may be a rolling restart, which waits for OK. Only Stats and Now
// have to be set.
func (v *View) Warnings() []Problem {
	nodes := slices.Sorted(maps.Keys(v.Stats))
	loads := Loads{}
	for _, name := range nodes {
		if load := v.Stats[name].Load; load != nil {
			loads[name] = load
		}
	}
	warnings := slices.Concat(
		v.damagedDisks(nodes),
		v.oldCopies(nodes),
		v.nearlyFull(nodes),
		v.omittedKeyIndexes(nodes),
		v.expiring(nodes, func(p Process) time.Time { return p.CAExpiry }, "a CA certificate",
			"Rotate the CA (docs/operate/security.md), or remove it from --tls-ca if it is no longer used."),
		v.expiring(nodes, func(p Process) time.Time { return p.CertExpiry }, "the TLS certificate",
			"Issue a new one with `thunderdb certs node` and replace the --tls-cert and --tls-key files; no restart is needed."),
		v.futureTimestamps(nodes),
		v.probations(nodes),
		v.backupFailure(nodes),
		v.dataFiles(nodes),
		v.sizeRefusals(nodes),
		loads.Warnings(),
	)
	return render(warnings, v.Stats)
}

func (v *View) nearlyFull(nodes []string) []Problem {
	var out []Problem
	for _, name := range nodes {
		st := v.Stats[name]
		if st.Lacks != "" || float64(st.StoreFree) >= minFreeShare*float64(st.StoreSize) {
			continue // a store that already misses data is reported as degraded
		}
		enlarge := remedy.Manual(remedy.AddSpace, "Give it more disk space or memory", name)
		usual := remedy.Advise("%v, %v, or %v.", enlarge, v.addNode(), deleteKeys())
		out = append(out, Problem{
			Kind: problemkind.StoreNearlyFull, State: OK, Warning: "store", Node: name,
			What: fmt.Sprintf("the store of %s is nearly full: %s of %s free",
				name, humanize.IBytes(uint64(st.StoreFree)), humanize.IBytes(uint64(st.StoreSize))),
			Advice: remedy.Advise("Writes fail when it is full. %v", v.spaceAdvice(usual, name)),
		})
	}
	return out
}

func (v *View) omittedKeyIndexes(nodes []string) []Problem {
	var out []Problem
	for _, name := range nodes {
		st := v.Stats[name]
		if st.OmittedKeyIndex == 0 || st.StoreSize == 0 {
			continue
		}
		restart := remedy.Manual(remedy.RestartNodes, "restart "+name, name)
		advice := remedy.Advise("There is enough space now, so %v to build the index.", restart)
		if more := sizing.SpaceForKeyIndex(st.OmittedKeyIndex, st.StoreFree, st.StoreSize); more > 0 {
			enlarge := remedy.Manual(remedy.AddSpace, fmt.Sprintf("Add %s to its disk", humanize.IBytes(uint64(more))), name)
			advice = remedy.Advise("%v, and then %v.", enlarge, restart)
		}
		out = append(out, Problem{
			Kind: problemkind.NoKeyIndex, State: OK, Warning: "store", Node: name,
			What:   fmt.Sprintf("the store of %s had no space for its key index, so listings are slower", name),
			Advice: advice,
		})
	}
	return out
}

// spaceAdvice returns the usual advice for full stores, unless tombstones take much of the first.
func (v *View) spaceAdvice(usual remedy.Advice, names ...string) remedy.Advice {
	st := v.Stats[names[0]]
	if st.Tombstones <= st.Keys || st.Bytes > st.StoreBytes/2 || st.StoreBytes < st.StoreSize/4 {
		return usual
	}
	return remedy.Advise("It holds %v tombstones, which are purged within seconds if a majority of the replicas is up. "+
		"If they stay, start the members that are down, or %v.",
		humanize.Comma(st.Tombstones), remedy.Manual(remedy.AddSpace, "give the store more space", names...))
}

// expiring reports each expiry time once, because nodes often share a certificate.
func (v *View) expiring(nodes []string, expiry func(Process) time.Time, subject, advice string) []Problem {
	affected := map[time.Time][]string{}
	for _, name := range nodes {
		if at := expiry(v.Stats[name].Process).UTC(); !at.IsZero() && at.Sub(v.Now) < expiryNotice {
			affected[at] = append(affected[at], name)
		}
	}
	var out []Problem
	for _, at := range slices.SortedFunc(maps.Keys(affected), time.Time.Compare) {
		when := "expires in " + formatDuration(at.Sub(v.Now))
		if at.Before(v.Now) {
			when = "expired " + v.since(at) + " ago"
		}
		p := Problem{
			Kind: problemkind.CertificateExpiry, State: OK, Warning: "certificate",
			Advice: remedy.Manual(remedy.RenewCertificate, advice, affected[at]...),
			What:   fmt.Sprintf("%s of %s %s (%s)", subject, list(affected[at]), when, at.Format(time.RFC3339)),
		}
		if len(affected[at]) == 1 {
			p.Node = affected[at][0]
		}
		out = append(out, p)
	}
	return out
}

// backupFailure returns at most one problem, because all nodes report on the same schedule.
func (v *View) backupFailure(nodes []string) []Problem {
	for _, name := range nodes {
		if what := v.Stats[name].BackupError; what != "" {
			return []Problem{{
				Kind: problemkind.BackupFailing, State: OK, Warning: "backup",
				What:   what,
				Advice: remedy.Manual(remedy.Investigate, "Check the --backup target and that node's log."),
			}}
		}
	}
	return nil
}

// sizeRefusals reports the nodes that have recently refused a request by the value limit. Other limits are fixed,
// so only the client can act on them.
func (v *View) sizeRefusals(nodes []string) (out []Problem) {
	for _, name := range nodes {
		if st := v.Stats[name]; st.SizeRefusals > 0 && v.Now.Sub(st.LastSizeRefusal) < refusalNotice {
			out = append(out, Problem{
				Kind: problemkind.SizeRefusals, State: OK, Warning: "size", Node: name,
				What: fmt.Sprintf("%s has refused %s as too large, the last %s ago; its value limit is %s", name,
					english.Plural(int(st.SizeRefusals), "request", ""), v.since(st.LastSizeRefusal), humanize.IBytes(uint64(st.MaxValue))),
				Advice: remedy.Manual(remedy.ChangeSettings,
					"Clients may hide this error. Store smaller values, or raise --max-value on all nodes. That node's log has details."),
			})
		}
	}
	return out
}
