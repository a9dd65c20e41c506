package assembly

import (
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/service/top"
	"github.com/thunderdb/thunderdb/txn"
)

// health collects the input for the warnings in status.
func (p *Process) health() health.Process {
	var state health.Process
	if fromCaller := p.cfg.Node.Process; fromCaller != nil {
		state = fromCaller()
	}
	state.SizeRefusals, state.LastSizeRefusal = p.Service.Sizes.ValueRefusals()
	state.MaxValue = p.Service.MaxValue()
	state.Unreadable = p.Service.Transactions.Unreadable()
	state.Load = p.Service.Top.Load()
	return state
}

// newMonitor returns the monitor behind `thunderdb top` and the warnings about load.
func (p *Process) newMonitor(transactions *txn.Layer) *top.Monitor {
	m := top.New(p.cfg.Node.Name, p.cfg.Logger.Named("top"))
	m.Sources = top.Sources{
		Transactions:  transactions.Stats,
		Admission:     p.gate.Stats,
		WriteLatency:  p.Substrate.WriteLatency,
		Slowness:      p.Substrate.Slowness,
		Largest:       p.largeKeys.Largest,
		Members:       p.memberNames,
		Length:        top.Lengths(p.Node),
		MemoryWaiters: func() int { return transactions.Memory().Stats().Waiting },
	}
	m.Attach(p.Node)
	return m
}

func (p *Process) memberNames() []string {
	r := p.Node.Ring()
	if r == nil {
		return nil
	}
	var names []string
	for _, m := range r.Members() {
		names = append(names, m.Name)
	}
	return names
}
