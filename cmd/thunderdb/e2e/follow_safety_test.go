package e2e

import (
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"
	"testing"
)

func startReplicaOf(t *testing.T, master *realRedis) *realRedis {
	t.Helper()
	replica := startSource(t, "--replicaof", "127.0.0.1", master.port)
	replica.awaitReply("master_link_status:up", "INFO", "replication")
	return replica
}

func wantCommand(t *testing.T, n *node, want string, args ...string) {
	t.Helper()
	if got := strings.TrimSpace(n.succeed(append([]string{"command"}, args...)...)); got != want {
		t.Errorf("%v: got %q, want %q", args, got, want)
	}
}

func awaitStatusText(t *testing.T, n *node, text string, present bool) {
	t.Helper()
	await(t, followPatience, func() error {
		if status, _, _ := n.try("status"); strings.Contains(status, text) != present {
			return fmt.Errorf("want %q to be present: %t\n%s", text, present, status)
		}
		return nil
	})
}

func TestFollowAReplicaKeepsDatabasesAndCatchesUpWithItsMaster(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	replica := startReplicaOf(t, master)
	master.do("SELECT", 3)
	master.do("INCR", "visits")
	master.do("WAIT", 1, 0)
	n := startCluster(t, 1)[0]
	f := startFollower(n, replica.addr)
	f.awaitOutput("following", 1)
	master.do("INCR", "visits")
	master.do("WAIT", 1, 0)
	f.awaitApplied(replica)
	wantCommand(t, n, "0", "EXISTS", "visits")

	master.do("ACL", "SETUSER", "default", "-psync", "-sync")
	master.do("CLIENT", "KILL", "TYPE", "replica")
	master.do("INCR", "visits")
	replica.awaitReply("master_link_status:down", "INFO", "replication")
	f.interrupt()
	f.wantExit(1, "is not connected to its master")

	master.do("ACL", "SETUSER", "default", "+psync")
	f = startFollower(n, replica.addr)
	f.awaitOutput("following", 1)
	master.do("INCR", "visits")
	f.finish()
	wantCommand(t, n, `"4"`, "--db", "3", "GET", "visits")
}

func TestFollowContinuesFromAPromotedReplicaAndIsNotRepeated(t *testing.T) {
	t.Parallel()
	master := startSource(t)
	replica := startReplicaOf(t, master)
	master.do("SET", "balance", 1)
	master.do("WAIT", 1, 0)
	n := startCluster(t, 1)[0]
	f := startFollower(n, master.addr)
	f.awaitOutput("following", 1)
	master.conn.Do("SHUTDOWN", "NOSAVE", "NOW")
	replica.do("REPLICAOF", "NO", "ONE")
	replica.do("SET", "balance", 100)
	f.interrupt()
	f.wantExit(1, "last writes may be missing")
	startFollower(n, startSource(t).addr).wantExit(1, "has an unfinished import")

	f = startFollower(n, replica.addr)
	f.awaitOutput("following", 1)
	f.finish()
	wantCommand(t, n, "150", "INCRBY", "balance", "50")
	for _, addr := range []string{replica.addr, "localhost:" + replica.port + "/0"} {
		startFollower(n, addr).wantExit(1, "would undo the writes made since")
	}
	wantCommand(t, n, `"150"`, "GET", "balance")

	f = startFollower(n, replica.addr, "--start-over")
	f.awaitOutput("following", 1)
	f.finish()
	wantCommand(t, n, `"100"`, "GET", "balance")
}

func TestFollowKeepsADeletionMadeAfterItCrashed(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("MSET", "job", 1, "other", 1)
	n := startCluster(t, 1)[0]
	f := startFollower(n, source.addr)
	f.awaitOutput("following", 1)
	f.kill()
	n.succeed("delete", "job")
	source.do("DEBUG", "CHANGE-REPL-ID")
	source.do("CONFIG", "SET", "min-replicas-to-write", 99)
	startFollower(n, source.addr).wantExit(1, "refuses writes, so clients may have switched")
	source.do("CONFIG", "SET", "min-replicas-to-write", 0)
	startFollower(n, source.addr).wantExit(1, `key "job" is in the source, but a client may have deleted it`)
	wantCommand(t, n, "0", "EXISTS", "job")

	source.do("DEL", "other")
	f = startFollower(n, source.addr, "--start-over")
	f.awaitOutput("following", 1)
	f.finish()
	wantKeys(t, n, "0", "job")
}

func TestFollowKeepsTheCopyWhenTheSourceLosesItsData(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("SET", "only-copy", 1)
	n := startCluster(t, 1)[0]
	f := startFollower(n, source.addr)
	f.awaitOutput("following", 1)
	source.do("REPLICAOF", "127.0.0.1", startSource(t).port)
	f.wantExit(1, "may have lost keys")
	startFollower(n, source.addr).wantExit(1, "may have lost keys")
	n.succeed("import", "--finish")
	wantKeys(t, n, "0", "only-copy")
}

func TestHeldTTLsAreRestoredAfterAHangUpAndReportedAfterAKill(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("DEBUG", "SET-ACTIVE-EXPIRE", 0)
	n := startCluster(t, 1)[0]
	holdLock := func() *follower {
		f := startFollower(n, source.addr)
		f.awaitOutput("following", 1)
		source.do("SET", "lock", 1, "PX", 1)
		f.awaitApplied(source)
		wantCommand(t, n, "1", "EXISTS", "lock")
		return f
	}
	if !signal.Ignored(syscall.SIGHUP) { // The import would inherit that.
		f := holdLock()
		if err := f.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		f.wantExit(1, "stopped by SIGHUP")
		wantCommand(t, n, "0", "EXISTS", "lock")
		awaitStatusText(t, n, "its TTLs are restored", true)
	}

	holdLock().kill()
	awaitStatusText(t, n, "a live import is holding TTLs", true)
	n.succeed("put", "new", "x")
	n.succeed("import", "--finish")
	wantKeys(t, n, "0", "new")
	awaitStatusText(t, n, "live import", false)
}

func TestFollowSkipsAndListsWhatCannotBeStored(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 70_000)
	source := startSource(t)
	source.do("FUNCTION", "LOAD", "#!lua name=unused\nredis.register_function('f', function() end)")
	source.do("MSET", "large", large, "replaced", large, "", 1, "kept", 1)
	n := startCluster(t, 1, "--max-value", "64KiB")[0]
	startFollower(n, source.addr).wantExit(1, "add --skip-unsupported")
	f := startFollower(n, source.addr, "--skip-unsupported")
	f.awaitOutput("following", 1)
	f.kill()

	source.do("APPEND", "large", "x")
	source.do("MSET", "replaced", 1, "new", large, "small", 1)
	f = startFollower(n, source.addr, "--skip-unsupported")
	f.awaitOutput("following", 1)
	f.interrupt()
	f.wantExit(0, ", 4 skipped")
	for _, name := range []string{`function library "unused"`, `db 0, key ""`, `db 0, key "large"`, `db 0, key "new"`} {
		if f.printed("not copied: "+name) != 1 {
			t.Errorf("%s is not listed once", name)
		}
	}
	wantKeys(t, n, "0", "kept replaced small")
}

func TestFollowStoresTheSourcesDistancesExactly(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	n := startCluster(t, 1)[0]
	f := startFollower(n, source.addr, "--verify")
	f.awaitOutput("following", 1)
	for i := range 200 {
		source.conn.Send("GEOADD", "shops", 13+float64(i)/7, 52-float64(i)/3, i)
	}
	source.do("GEOSEARCHSTORE", "km", "shops", "FROMLONLAT", 13, 52, "BYRADIUS", 20_000, "km", "STOREDIST")
	source.do("GEORADIUSBYMEMBER", "shops", 5, 90_000_000, "ft", "STOREDIST", "ft")
	source.do("MULTI")
	source.do("GEORADIUS", "shops", 13, 52, 1, "m", "STOREDIST", "changed")
	source.do("ZINCRBY", "changed", 1e12, 0)
	source.do("EXEC")
	f.interrupt()
	f.wantExit(0, "4 keys are equal, 0 differ")
}

func TestFollowDoesNotReportCaughtUpWhileWritesArrive(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	n := startCluster(t, 1)[0]
	// The writer can stall on a slow machine, and then the import is right to finish.
	await(t, followPatience, func() error {
		f := startFollower(n, source.addr, "--start-over")
		f.awaitOutput("following", 1)
		load := startMixedLoad(t, source, "", 0)
		defer load.stop()
		f.interrupt()
		<-f.exited
		if f.printed("still receiving writes") == 0 {
			return errors.New("the import saw no writes")
		}
		f.wantExit(1, "the copy is incomplete")
		return nil
	})
}
