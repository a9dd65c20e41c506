package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/spelling"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
	rediscommand "github.com/thunderdb/thunderdb/service/redis/command"
)

// This file answers command lines that are reasonable guesses, but for which a similar spelling is no help.

// lookupTimeout limits a request that only improves an error message.
const lookupTimeout = 2 * time.Second

// commandAdvice says what to do in place of a command that does not exist, or returns "". name is in lower case.
func commandAdvice(name string) string {
	switch name {
	case "stop", "shutdown", "quit", "exit", "kill", "down":
		return "to stop a node, press Ctrl-C in its terminal or send it SIGTERM; " +
			"to remove it from the cluster for good, run thunderdb leave --addr HOST:PORT"
	case "restart":
		return "stop the node with Ctrl-C or SIGTERM, and run the same thunderdb serve again"
	case "join":
		return "to add a node, run thunderdb serve --join HOST:PORT, with the gossip address of any member"
	}
	if slices.ContainsFunc(rediscommand.All(), func(c rediscommand.Command) bool { return c.Name == name }) {
		return "to run this Redis command, use thunderdb command " + strings.ToUpper(name) + " with its arguments"
	}
	return ""
}

// addressFlagAdvice answers the names that other programs give their address flags, and returns "" for others.
func addressFlagAdvice(cmd *cobra.Command, name string) string {
	if !slices.Contains([]string{"p", "port", "host", "bind", "listen", "url", "server", "address"}, name) {
		if protocol, ok := strings.CutSuffix(name, "-port"); ok && cmd.Flag(protocol) != nil {
			return "use --" + protocol + " HOST:PORT"
		}
		return ""
	}
	const listen = " --http 127.0.0.1:PORT for HTTP clients, and --redis 127.0.0.1:PORT for Redis clients"
	switch {
	case !cmd.HasParent():
		return "use thunderdb serve" + listen + "; other commands take --addr HOST:PORT"
	case cmd.Flag("http") != nil:
		return "use " + cmd.CommandPath() + listen
	}
	return "to choose the node, use " + cmd.CommandPath() + " --addr HOST:PORT"
}

// listingFlagAdvice answers the flags with which other programs read several keys, and returns "" for others.
func listingFlagAdvice(cmd *cobra.Command, name string) string {
	switch {
	case cmd.Name() == "get" && slices.Contains([]string{"prefix", "recurse", "recursive", "match", "values"}, name):
		return "get reads one key; for several, use thunderdb keys PREFIX --values, or --match PATTERN"
	case name == "prefix" && strings.HasSuffix(cmd.Use, "[PREFIX]"):
		return "the prefix is an argument, as in " + cmd.CommandPath() + " PREFIX"
	}
	return ""
}

// misplacedFlagAdvice names the commands that have a flag which cmd lacks. It returns "" unless the user has
// given no command, or one that is easily taken for serve.
func misplacedFlagAdvice(cmd *cobra.Command, name string) string {
	var uses []string
	for _, other := range cmd.Root().Commands() {
		mayMeanServe := cmd.Name() == "demo" && other.Name() == "serve"
		isCandidate := !cmd.HasParent() || mayMeanServe
		flag := flagKnownAs(other, name)
		if !isCandidate || other.Hidden || flag == "" {
			continue
		}
		use := other.CommandPath() + " --" + flag
		if other.Name() == "serve" { // Other servers start without a command.
			return "did you mean " + use + "?"
		}
		uses = append(uses, use)
	}
	if len(uses) == 0 {
		return ""
	}
	return "did you mean " + english.WordSeries(uses, "or") + "?"
}

// checkMisspelledEnv refuses a variable that is probably meant for a flag of cmd, and names other unknown ones.
func checkMisspelledEnv(cmd *cobra.Command) (err error) {
	// strayEnv accepts this name, because chaos has --seed, which is a number.
	if cmd.Flag("join") != nil && strings.Trim(os.Getenv(envPrefix+"SEED"), "-0123456789") != "" {
		return errors.New("THUNDERDB_SEED is not for this command; did you mean THUNDERDB_JOIN?")
	}
	for _, name := range strayEnv(cmd.Root(), os.Environ()) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			isSet := f.Changed || os.Getenv(envName(f)) != "" // A script may have its own variables, such as THUNDERDB_ADDR2.
			if !isSet && spelling.IsTypo(strings.TrimPrefix(name, envPrefix), strings.TrimPrefix(envName(f), envPrefix)) {
				err = fmt.Errorf("unknown environment variable %s; did you mean %s?", name, envName(f))
			}
		})
		if err != nil {
			return err
		}
		cmd.PrintErrf("thunderdb: ignoring unknown environment variable %s; check its spelling\n", name)
	}
	return nil
}

// checkSeedsAreNotURLs rejects a URL in --join. It asks the node at the URL for the right address, without
// sending a token.
func checkSeedsAreNotURLs(ctx context.Context, seeds []string) error {
	const problem = "--join takes a gossip address, not a URL"
	for _, seed := range seeds {
		u, err := url.Parse(seed)
		if err != nil || u.Host == "" {
			continue
		}
		if gossip := gossipAddrAt(ctx, u); gossip != "" {
			return fmt.Errorf("%s: use thunderdb serve --join %s", problem, gossip)
		}
		return fmt.Errorf("%s: use thunderdb serve --join %s, or the port of that node's --gossip", problem, net.JoinHostPort(u.Hostname(), "7946"))
	}
	return nil
}

// gossipAddrAt returns the gossip address of a live member of the cluster at a URL, or "" if it learns none.
func gossipAddrAt(ctx context.Context, u *url.URL) string {
	c, err := client.Options{Tries: 1, HTTP: nodehttp.Direct(nil)}.New(u.Scheme + "://" + u.Host)
	if err != nil {
		return ""
	}
	defer c.Close()
	for _, m := range glanceAt(ctx, c).Members {
		if m.Status == "alive" && plainAddr.MatchString(m.Gossip) {
			return m.Gossip
		}
	}
	return ""
}

// leaveByNameError answers `leave NAME` with the command that removes that member.
func leaveByNameError(cmd *cobra.Command, name string) error {
	const problem = "leave takes no arguments, but the node's HTTP address in --addr"
	var member *client.Member
	if c, err := newClient(cmd, client.Options{Tries: 1}); err == nil {
		defer c.Close()
		member = glanceAt(cmd.Context(), c).Member(name)
	}
	switch {
	case member != nil && member.Status == "down":
		return fmt.Errorf("%s is down, so it cannot leave: to remove it, use thunderdb forget %[1]s", name)
	case member != nil && plainAddr.MatchString(member.HTTP):
		return fmt.Errorf("%s: use thunderdb leave --addr %s", problem, member.HTTP)
	case plainAddr.MatchString(name):
		return fmt.Errorf("%s: use thunderdb leave --addr %s", problem, name)
	}
	return fmt.Errorf("%s: use thunderdb leave --addr HOST:PORT; thunderdb status lists the addresses", problem)
}

// glanceAt returns the state of the cluster, which is empty if no node answers promptly.
func glanceAt(ctx context.Context, c *client.Client) *client.Cluster {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lookupTimeout))
	defer cancel()
	state, err := c.Cluster(ctx)
	if err != nil {
		return new(client.Cluster)
	}
	return state
}

// plainAddr matches an address that is safe to suggest as part of a shell command.
var plainAddr = regexp.MustCompile(`^(https?://)?[\w.:\[\]-]+:\d+$`)
