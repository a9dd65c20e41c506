package migrate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Position is a point in a server's replication stream.
type Position struct {
	ID     string // The replication ID is empty if the position is unknown.
	Offset int64  // This many bytes of the stream precede the position.
}

// Link is a replica's connection to its master. Acknowledge and Close may run concurrently with reads.
type Link struct {
	// Start is the position of the first byte that Read returns.
	Start Position
	// Full means that the master could not resume, so CopySnapshot must be called before Read.
	Full bool

	conn    *conn
	version string // The replica claims to be this version of Valkey.
}

func forbidden(cause error) error {
	return refusedError(fmt.Sprintf("the source does not allow replication (%v); permit PSYNC, REPLCONF, INFO and, "+
		"in a Cluster, CLUSTER SLOTS and NODES, or stop the writers and import without --follow", cause))
}

// classifyRefusal turns an error reply into a refusedError, unless the condition is temporary.
func classifyRefusal(err error) error {
	refusal, refused := errors.AsType[replyError](err)
	if !refused || refusal.unavailable() || refusal.has("NOMASTERLINK", "ERR BGSAVE failed") {
		return err
	}
	return forbidden(err)
}

// Replicate connects to a server as a replica, and asks for the stream after a position.
// The link closes when ctx is done.
func (r *Redis) Replicate(ctx context.Context, addr string, after Position) (*Link, error) {
	info, err := r.query(ctx, addr, "INFO", "server")
	if err != nil {
		return nil, err
	}
	c, err := r.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	link := &Link{Start: after, conn: c, version: replicaVersion(info)}
	if err := link.handshake(); err != nil {
		c.close()
		return nil, classifyRefusal(err)
	}
	return link, nil
}

// replicaVersion returns the oldest version that gets a server's newest RDB format. Valkey fails CLUSTER SETSLOT
// unless all replicas of version 8 or later acknowledge it promptly, which an import cannot guarantee.
func replicaVersion(info string) string {
	if strings.HasPrefix(parseInfo(info)["valkey_version"], "8.") {
		return "7.2.0"
	}
	return "9.0.0"
}

func (l *Link) handshake() error {
	if _, err := l.conn.do("REPLCONF", "capa", "eof", "capa", "psync2"); err != nil {
		return err
	}
	// Redis rejects this option.
	_, err := l.conn.do("REPLCONF", "version", l.version)
	if _, refused := errors.AsType[replyError](err); err != nil && !refused {
		return err
	}
	if l.Start.ID == "" {
		l.conn.send("PSYNC", "?", "-1")
	} else {
		l.conn.send("PSYNC", l.Start.ID, strconv.FormatInt(l.Start.Offset+1, 10))
	}
	if err := l.conn.out.Flush(); err != nil {
		return err
	}
	line, err := l.line()
	if err != nil {
		return fmt.Errorf("PSYNC: %w", err)
	}
	if newID, resumed := strings.CutPrefix(line, "+CONTINUE"); resumed && l.Start.ID != "" {
		if newID != "" {
			l.Start.ID = strings.TrimSpace(newID)
		}
		return nil
	}
	if _, err := fmt.Sscanf(line, "+FULLRESYNC %s %d", &l.Start.ID, &l.Start.Offset); err != nil {
		return fmt.Errorf("PSYNC: %w", replyError(line))
	}
	l.Full = true
	return nil
}

// line reads a line, and skips the empty ones that a master sends while it prepares a snapshot.
func (l *Link) line() (string, error) {
	for {
		line, err := l.conn.in.ReadSlice('\n')
		line = bytes.TrimSpace(line)
		if err != nil {
			return "", err
		}
		if len(line) == 0 {
			continue
		}
		if line[0] == '-' {
			return "", replyError(line[1:])
		}
		return string(line), nil
	}
}

// CopySnapshot writes the RDB file to out. After a diskless transfer, the master sends nothing more until Acknowledge.
func (l *Link) CopySnapshot(out io.Writer) error {
	const markerSize = 40
	header, err := l.line()
	if err != nil {
		return err
	}
	if marker, diskless := strings.CutPrefix(header, "$EOF:"); diskless && len(marker) == markerSize {
		return copyUntil(out, l.conn.in, []byte(marker))
	}
	size, err := strconv.ParseUint(header[1:], 10, 63)
	if err != nil || header[0] != '$' {
		return errNotRESP
	}
	_, err = io.CopyN(out, l.conn.in, int64(size))
	return err
}

// copyUntil copies the bytes before a marker, and consumes the marker.
func copyUntil(out io.Writer, in *bufio.Reader, marker []byte) error {
	for {
		data, err := in.Peek(max(len(marker), in.Buffered()))
		if err != nil {
			return err
		}
		before, _, found := bytes.Cut(data, marker)
		if !found {
			before = data[:len(data)-len(marker)+1] // The rest may be the start of the marker.
		}
		if _, err := out.Write(before); err != nil {
			return err
		}
		_, _ = in.Discard(len(before)) // The bytes are buffered.
		if found {
			_, err = in.Discard(len(marker))
			return err
		}
	}
}

// Read returns the bytes of the stream of commands.
func (l *Link) Read(p []byte) (int, error) { return l.conn.in.Read(p) }

// Acknowledge reports an offset as applied. A master drops a replica that stays silent.
func (l *Link) Acknowledge(offset int64) error {
	l.conn.send("REPLCONF", "ACK", strconv.FormatInt(offset, 10))
	return l.conn.out.Flush()
}

// Close closes the connection.
func (l *Link) Close() { l.conn.close() }
