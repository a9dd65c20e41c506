package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// unanswered is the problem kind for a node that does not respond.
const unanswered = "unanswered"

// errNoAnswer is returned if no node at --addr responds to a status request.
var errNoAnswer = errors.New("no node answers; is it running, and is this its --http address?")

func newStatusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "status",
		SuggestFor: []string{"info", "members", "nodes", "cluster"},
		Short:      "Show cluster health, problems and how to fix them",
		Long: `Status shows the state of the cluster as one node sees it, the cause, and what to do:

  OK        all keys are available and fully replicated       exit code 0
  DEGRADED  all keys are available, but something is wrong    exit code 4
  DOWN      some keys cannot be read or written               exit code 5

DEGRADED means, for example, that replicas are missing, a member is slow, the cluster is
overloaded, or a change does not fit.

The exit code is 6 if no node answers. With -o json, status prints the response of
/v1/cluster.

Warnings need action, but do not change the state or the exit code. Their kinds are
backup, certificate, clock, cluster, damage, durability, executor, import, memory,
network, size, slow, store, task, topology, version and zone.

With --wait, it returns once the state is OK and no rebalance or repair is pending. Run
it before you restart, replace or remove the next node. It also waits for a new --weight
or --zone to take effect. To change several nodes in one rebalance, add --allow-pending
for all but the last. If slow members or overload are the only problems, --wait prints a
warning and exits with 0, because all keys are fully replicated. It does not wait at a
node that is idle after a leave or a cancelled join.`,
		Example: `  thunderdb status
  thunderdb status -o json | jq .problems
  systemctl restart thunderdb && thunderdb status --wait --timeout 10m`,
		Args: cobra.NoArgs,
	}
	asJSON := addOutput(cmd)
	wait := cmd.Flags().Bool("wait", false, "wait until the state is OK, apart from slow members and overload, and no rebalance or repair is pending")
	allowPending := cmd.Flags().Bool("allow-pending", false, "with --wait, do not wait for a new --weight or --zone whose rebalance has not started")
	var timeout time.Duration
	cmd.Flags().Var((*duration)(&timeout), "timeout", "time limit for --wait; on timeout, exit with the state's code, or 4 if it is OK but still rebalancing (default: no limit)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if timeout < 0 || (timeout != 0 && !*wait) {
			return usageError{errors.New("--timeout requires --wait and must be positive")}
		}
		if *allowPending && !*wait {
			return usageError{errors.New("--allow-pending requires --wait")}
		}
		return withClient(cmd, client.Options{}, func(c *client.Client) error {
			fetch := func(ctx context.Context) (*statusReport, error) {
				seen, err := fetchStatus(ctx, c)
				if err == nil && *allowPending {
					seen.state.Pending = nil
				}
				return seen, err
			}
			seen, err := fetch(cmd.Context())
			if *wait {
				seen, err = awaitHealthy(cmd.Context(), timeout, cmd.ErrOrStderr(), fetch)
			}
			if err != nil {
				return err
			}
			if asJSON() {
				_, err = cmd.OutOrStdout().Write(seen.doc)
			} else {
				err = writeStatus(cmd.OutOrStdout(), &seen.state, time.Now())
			}
			if *wait && seen.healthy() {
				warnOfSlowness(cmd.ErrOrStderr(), &seen.state)
			}
			if code := seen.exit(*wait); err == nil && code != exitDone {
				err = exitCode(code)
			}
			return err
		})
	}
	return cmd
}

// statusReport is one node's response to GET /v1/cluster.
type statusReport struct {
	doc   []byte // the raw JSON
	state client.Cluster
}

// fetchStatus requests the cluster's status. It returns errNoAnswer if no node responds.
func fetchStatus(ctx context.Context, c *client.Client) (*statusReport, error) {
	doc, err := c.Document(ctx, "/v1/cluster")
	if err != nil {
		return nil, statusError(err)
	}
	seen := &statusReport{doc: doc}
	if err := json.Unmarshal(doc, &seen.state); err != nil {
		return nil, fmt.Errorf("decode /v1/cluster: %w", err)
	}
	if seen.state.State == "" {
		return nil, errors.New("the response to /v1/cluster has no state; is this a node's --http address?")
	}
	return seen, nil
}

// statusError makes the error of a status request match errNoAnswer if its last attempt has reached no node.
func statusError(err error) error {
	last := err
	var several interface{ LastAttempt() error }
	if errors.As(err, &several) {
		last = several.LastAttempt()
	}
	problem, isResponse := errors.AsType[*client.Problem](last)
	switch {
	case isResponse && !fromGateway(problem):
		return err
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, client.ErrOverloaded):
		return noStatusError{err}
	}
	return fmt.Errorf("%w\n%w", errNoAnswer, err)
}

// noStatusError has the exit code of errNoAnswer, but not its advice, because a node has said why it gives no status.
type noStatusError struct{ error }

func (e noStatusError) Unwrap() []error { return []error{errNoAnswer, e.error} }

// fromGateway reports whether a proxy has answered because it reached no node.
func fromGateway(p *client.Problem) bool {
	return p.Node == "" && (p.Status == http.StatusBadGateway || p.Status == http.StatusGatewayTimeout)
}

// exit returns the exit code for this status. After --wait, it signals failure unless the cluster is healthy
// and settled, so that a rolling restart does not continue with the next node.
func (l *statusReport) exit(waited bool) int {
	switch {
	case waited && l.healthy(), !waited && l.state.State == client.StateOK:
		return exitDone
	case l.state.State == client.StateOK, l.state.State == client.StateDegraded:
		return exitDegraded
	}
	return exitDown
}

// healthy reports whether all keys are fully replicated and no change is pending, so that a member may be
// stopped.
func (l *statusReport) healthy() bool {
	return launch.OKOrSlow(&l.state) && l.state.Settled && len(l.state.Pending) == 0
}

// warnOfSlowness explains why a wait has succeeded although the state is not OK.
func warnOfSlowness(w io.Writer, state *client.Cluster) {
	for _, p := range state.Problems {
		switch p.Kind {
		case problemkind.Overloaded:
			_, _ = fmt.Fprintln(w, "warning: all keys are fully replicated, but the cluster is overloaded; stopping a member adds to the load of the others")
		case problemkind.MemberSlow:
			_, _ = fmt.Fprintf(w, "warning: all keys are fully replicated, but %s is slow; requests may wait for it while another member is stopped\n", p.Node)
		}
	}
}

// statusInterval is the polling interval of status --wait. It is longer than a node caches its status.
const statusInterval = 2 * time.Second

// awaitHealthy polls until the cluster is healthy twice in a row, because the first report may predate a change
// that was just made to a node. It prints the reasons for waiting to w. After timeout, where 0 means no limit,
// it returns the last result.
func awaitHealthy(ctx context.Context, timeout time.Duration, w io.Writer, at func(context.Context) (*statusReport, error)) (*statusReport, error) {
	var late <-chan time.Time
	if timeout > 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		late = timer.C
	}
	tick := time.NewTicker(statusInterval)
	defer tick.Stop()
	var said reasons
	for before := false; ; {
		seen, err := at(ctx)
		if err != nil && !errors.Is(err, errNoAnswer) {
			return nil, err
		}
		if err == nil && launch.IsIdle(&seen.state) { // Waiting would only delay the pod's preStop hook.
			return seen, nil
		}
		well := err == nil && seen.healthy()
		if well && before {
			return seen, nil
		}
		before = well
		if !well {
			said.print(w, waitsFor(seen, err))
		}
		select {
		case <-tick.C:
		case <-late:
			return seen, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// waitsFor returns the first problem that keeps the cluster from counting as healthy.
func waitsFor(seen *statusReport, err error) client.Fault {
	if err != nil {
		return client.Fault{Kind: unanswered, What: "no node answers"}
	}
	for _, p := range seen.state.Problems {
		if p.Warning == "" && !launch.AffectsOnlySpeed(p) {
			return p
		}
	}
	return client.Fault{Kind: problemkind.Rebalance, What: "a rebalance is in progress"}
}

// reasons prints why status --wait is still waiting. It prints a new problem immediately. It repeats a lasting
// one with advice, but only occasionally, even if its text contains a counter that keeps changing.
type reasons struct {
	line    string       // the line printed last
	problem client.Fault // It identifies the current problem, without the text, in which durations and counts change.
	looks   int          // the number of consecutive polls that saw this problem
}

// pollsUntilAdvice is the number of polls, about half a minute, before a lasting problem is printed again.
const pollsUntilAdvice = 15

func (r *reasons) print(w io.Writer, p client.Fault) {
	if problem := (client.Fault{Kind: p.Kind, State: p.State, Node: p.Node}); problem != r.problem {
		r.problem = problem
		r.looks = 0
	}
	line := p.What
	if r.looks > 0 && p.Do != "" {
		line += ". " + p.Do
	}
	if r.looks%pollsUntilAdvice == 0 && line != r.line {
		_, _ = fmt.Fprintf(w, "waiting: %s\n", line) // If this fails, the exit code still reports the result.
		r.line = line
	}
	r.looks++
}
