package condtxn

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	boundFields   fieldSet = 1<<prefixField | 1<<startField | 1<<endField
	listingFields fieldSet = 1<<limitField | 1<<reverseField | 1<<valuesField
)

// isOnRange reports whether an operation is a listing, or has a bound.
func (o *object) isOnRange() bool {
	return string(o.values[opField]) == opNames[opList] || o.given&boundFields != 0
}

// rangeOperation adds an operation on a range to the request.
func (p *parser) rangeOperation(o *object, section, index int) error {
	s, err := o.rangeStep()
	if err != nil {
		return err
	}
	r := p.request
	if len(r.Ranges) == maxRanges {
		return validate.Errorf(client.ErrTooLarge, "the transaction has more operations on ranges than the limit of %d", maxRanges)
	}
	r.Ranges = append(r.Ranges, Range{
		Prefix: o.values[prefixField], Start: o.values[startField], End: o.values[endField],
		Deletes: s.kind == opDeleteRange, section: section, index: index,
	})
	s.encode(&r.sections[section])
	if s.kind == opList {
		return p.grant.Check(auth.Read)
	}
	r.Writes = true
	return p.grant.Check(auth.Write)
}

func (o *object) rangeStep() (step, error) {
	bounds := kv.Range{Start: o.values[startField], End: o.values[endField]}
	s := step{selection: &selection{
		keys:    kv.PrefixRange(o.values[prefixField]).Intersect(bounds),
		reverse: string(o.values[reverseField]) == "true",
		values:  string(o.values[valuesField]) == "true",
	}}
	switch name := string(o.values[opField]); name {
	case opNames[opList]:
		s.kind = opList
		if err := o.checkOnly(boundFields|listingFields, "list, which selects keys by prefix, start and end"); err != nil {
			return step{}, err
		}
		var err error
		s.selection.limit, err = o.limit()
		return s, err
	case opNames[opDeleteRange]:
		s.kind = opDeleteRange
		if err := o.checkOnly(boundFields, "the deletion of a range"); err != nil {
			return step{}, err
		}
		return s, o.checkNoEmptyBound()
	default:
		return step{}, fmt.Errorf("op %.64q: prefix, start and end apply only to list and delete", name)
	}
}

// checkOnly returns an error if an operation has a field other than op and the allowed ones.
func (o *object) checkOnly(allowed fieldSet, operation string) error {
	if extra := o.given &^ (1<<opField | allowed); extra != 0 {
		return fmt.Errorf("%s does not apply to %s", fieldNames[extra.first()], operation)
	}
	return nil
}

// limit returns 0 if the operation has none.
func (o *object) limit() (int, error) {
	if !o.has(limitField) {
		return 0, nil
	}
	limit, _ := parseInteger(o.values[limitField]) // decodeField has checked it.
	if limit < 1 || limit > MaxRangeKeys {
		return 0, fmt.Errorf("limit %d: want a number from 1 to %d", limit, MaxRangeKeys)
	}
	return int(limit), nil
}

// checkNoEmptyBound refuses what an unset variable gives, because that would set no limit.
func (o *object) checkNoEmptyBound() error {
	for _, field := range [...]int{prefixField, startField, endField} {
		if o.has(field) && len(o.values[field]) == 0 {
			return errors.New(fieldNames[field] + ` is empty; if it should set no limit, omit it; to delete all keys, use "start":"\u0000"`)
		}
	}
	return nil
}
