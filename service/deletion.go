package service

import (
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/network/forwarded"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/node"
)

// maxLoggedText limits the bytes of each text that a client contributes to the log of a deletion.
const maxLoggedText = 256

// MassDeletion authorizes and logs a request that deletes keys without naming them. The log tells an operator
// who has deleted the keys, and which backup is old enough to have them.
type MassDeletion struct {
	session *Session
	name    string
	level   hclog.Level
	facts   []any
}

// NewFlush describes a flush of a database, or of node.AllDatabases.
func NewFlush(s *Session, db int) *MassDeletion {
	return newMassDeletion(s, "flush", hclog.Warn, db)
}

// NewRangeDeletion describes the deletion of a range. Applications do that routinely, so it is no warning.
func NewRangeDeletion(s *Session, req *node.ListRequest) *MassDeletion {
	d := newMassDeletion(s, "range deletion", hclog.Info, req.DB)
	d.Note("prefix", string(req.Prefix))
	d.Note("start", string(req.Start))
	d.Note("end", string(req.End))
	return d
}

func newMassDeletion(s *Session, name string, level hclog.Level, db int) *MassDeletion {
	client := "embedded"
	if conn := s.room.Conn; conn != nil {
		client = conn.RemoteAddr().String()
	}
	var database any = db
	if db == node.AllDatabases {
		database = "all"
	}
	d := &MassDeletion{session: s, name: name, level: level}
	d.facts = []any{"client", client, "token_name", s.Grant.Client, "db", database}
	d.facts = append(d.facts, forwarded.LogFields(s.Header)...)
	d.Note("client_name", s.request.ClientName)
	return d
}

// Note adds text to the log lines, unless it is empty. The text may come from the client.
func (d *MassDeletion) Note(key, text string) {
	if len(text) > maxLoggedText {
		text = text[:maxLoggedText] + "..."
	}
	if text != "" {
		d.facts = append(d.facts, key, hclog.Quote(text))
	}
}

// Check returns an error, and logs the attempt, if the client's token excludes mass deletions.
func (d *MassDeletion) Check() error {
	err := d.session.Grant.CheckMassDeletion()
	if err != nil {
		d.log(hclog.Warn, "refused")
	}
	return err
}

// Begin calls Check and logs the start, so that a deletion leaves a trace even if the node does not live to
// finish it. Unless Begin fails, the caller must call End.
func (d *MassDeletion) Begin() error {
	if err := d.Check(); err != nil {
		return err
	}
	d.logStart()
	return nil
}

func (d *MassDeletion) logStart() { d.log(d.level, "started") }

// End logs the outcome, with further key-value pairs if err is nil.
func (d *MassDeletion) End(err error, results ...any) {
	if err != nil {
		d.log(hclog.Warn, "failed, but may have deleted keys", "error", err)
		return
	}
	d.log(hclog.Info, "finished", results...)
}

// endTransaction is End for a deletion that is part of a transaction, given the error of EXEC.
func (d *MassDeletion) endTransaction(err error) {
	if err == nil || resp.Error(err.Error()).Code() == "UNCERTAIN" {
		d.End(err)
		return
	}
	d.abort("error", err)
}

// abort is End for a deletion that has certainly deleted nothing. It logs further key-value pairs.
func (d *MassDeletion) abort(why ...any) {
	d.log(hclog.Info, "aborted, and has deleted nothing", why...)
}

func (d *MassDeletion) log(level hclog.Level, event string, more ...any) {
	d.session.Logger.Log(level, d.name+" "+event, slices.Concat(d.facts, more)...)
}
