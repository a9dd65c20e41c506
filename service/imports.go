package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/importstate"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// importsKey is the internal key with the JSON array of finished imports.
	importsKey = "imports"
	// maxImports is the number of finished imports that are remembered.
	maxImports = 64
	// importStateTimeout limits how long the state of an import can delay the cluster's status.
	importStateTimeout = time.Second
)

// FinishedImports returns the records of finished live imports. Like an import, it needs permission to read and
// write all keys.
func (s *Session) FinishedImports() ([]client.FinishedImport, error) {
	if err := cmp.Or(s.Grant.Check(auth.Read), s.Grant.Check(auth.Write), s.Grant.CheckAllKeys()); err != nil {
		return nil, err
	}
	records := []client.FinishedImport{}
	stored, err := s.onImports(kv.Get, nil)
	if errors.Is(err, kv.ErrNotFound) {
		return records, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(stored, &records); err != nil {
		return nil, fmt.Errorf("decode the finished imports: %w", err)
	}
	return records, nil
}

// RecordImport adds a client.FinishedImport in JSON. The update is not atomic, because a cluster takes one live
// import at a time.
func (s *Session) RecordImport(doc []byte) error {
	records, err := s.FinishedImports()
	if err != nil {
		return err
	}
	var record client.FinishedImport
	if err := json.Unmarshal(doc, &record); err != nil {
		return validate.Invalid("decode the record: %v", err)
	}
	if err := strictjson.CheckRepeats(doc); err != nil {
		return validate.Invalid("decode the record: %v", err)
	}
	if record.Source == "" || record.Finished.IsZero() {
		return validate.Invalid("the record needs the fields source and finished")
	}
	records = slices.DeleteFunc(records, func(r client.FinishedImport) bool { return r.Source == record.Source })
	records = append(records, record)
	value, err := json.Marshal(records[max(0, len(records)-maxImports):])
	if err != nil {
		return fmt.Errorf("encode the finished imports: %w", err)
	}
	_, err = s.onImports(kv.Put, value)
	return err
}

func (s *Session) onImports(verb kv.Verb, value []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	op := kv.Op{Verb: verb, Entry: kv.Entry{Key: namespace.Internal.Key([]byte(importsKey)), Value: value}}
	reply := s.node.Do(ctx, &op, nil)
	return reply.Entry.Value, reply.Err
}

// ImportWarnings returns a warning if a live import is unfinished. It reveals nothing about keys or the source.
func (s *Service) ImportWarnings(ctx context.Context) []client.Fault {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(importStateTimeout))
	defer cancel()
	if !s.Transactions.MayExist(ctx, []byte(importstate.Key)) {
		return nil
	}
	warning := client.Fault{
		Kind: problemkind.ImportUnfinished, State: client.StateOK, Warning: "import",
		Do: "If `import --follow` is no longer running, start it again to continue, or run " + importstate.FinishCommand +
			", which restores the TTLs and changes no value.",
	}
	switch fields, err := s.importState(ctx); {
	case err != nil:
		warning.What = "a live import may be holding TTLs, but the key " + importstate.Key + " could not be read"
	case fields[importstate.Token] == "":
		return nil
	case importstate.HoldsTTLs(fields):
		warning.What = "a live import is holding TTLs, so imported keys with short TTLs expire only while it runs"
	default:
		warning.What = "a live import stopped before it had caught up, so the copy may be incomplete; its TTLs are restored"
		warning.Do = "Start `import --follow` again to continue, or run " + importstate.FinishCommand + " to keep the data as it is."
	}
	return []client.Fault{warning}
}

func (s *Service) importState(ctx context.Context) (fields map[string]string, err error) {
	var room clientmem.Room
	defer s.Memory.Free(&room)
	session := s.Open(ctx, &room, auth.Cluster)
	defer session.Close()
	session.forStatus = true
	doc, _, err := session.Command(nil, [][]byte{[]byte("HGETALL"), []byte(importstate.Key)})
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(doc, &fields)
	return fields, err
}
