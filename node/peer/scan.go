package peer

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/kv"
)

// A scan is an HTTP request and response, each with a binary body:
//
//	request: partition, until, limit, bytes, ring version, ring version for reads,
//	    ring version for comparison, flags, since (if flagged), from, prefix,
//	    and if flagged: order, number of ranges, start and end of each
//	page: next partition, next key, number of entries
//	    entries: flags, partition, size, key, then the flagged fields of
//	    the entry, as in a reply
//	    if any of the rest is set: bound, number of flush times, each of them,
//	    mark (if not 0)

// Flags of a scan request. They say whether Values, Since and Ranges are set.
const (
	scanValues byte = 1
	scanSince  byte = 2
	scanRanges byte = 4
)

// maxScanList limits the ranges of a request and the flush times of a page.
const maxScanList = 256

// minScanEntry is the minimum encoded size of an entry in a page.
const minScanEntry = 4

func encodeScanRequest(req *ScanRequest) []byte {
	var dst []byte
	for _, n := range [...]int{req.Partition, req.Until, req.Limit, req.Bytes} {
		dst = appendInt(dst, n)
	}
	for _, v := range [...]uint64{req.Ring, req.Read, req.Compare} {
		dst = binary.AppendUvarint(dst, v)
	}
	dst = append(dst, flag(req.Values, scanValues)|flag(req.Since > 0, scanSince)|flag(len(req.Ranges) > 0, scanRanges))
	if req.Since > 0 {
		dst = binary.AppendUvarint(dst, req.Since)
	}
	dst = appendBytes(dst, req.From)
	dst = appendBytes(dst, req.Prefix)
	if len(req.Ranges) > 0 {
		dst = appendInt(append(dst, byte(req.Order)), len(req.Ranges))
		for _, r := range req.Ranges {
			dst = appendBytes(appendBytes(dst, r.Start), r.End)
		}
	}
	return dst
}

func decodeScanRequest(body []byte) (ScanRequest, error) {
	d := newDecoder(body)
	req := ScanRequest{
		Partition: d.int(), Until: d.int(), Limit: d.int(), Bytes: d.int(),
		Ring: d.Uvarint(), Read: d.Uvarint(), Compare: d.Uvarint(),
	}
	flags := d.Byte()
	d.known(flags, scanValues|scanSince|scanRanges)
	req.Values = flags&scanValues != 0
	if flags&scanSince != 0 {
		req.Since = d.Uvarint()
	}
	req.From = d.bytes()
	req.Prefix = d.bytes()
	if flags&scanRanges != 0 {
		req.Order = ScanOrder(d.Byte())
		for range min(d.count(2), maxScanList) {
			req.Ranges = append(req.Ranges, kv.Range{Start: d.bytes(), End: d.bytes()})
		}
		if req.Order > ByKeyDescending || len(req.Ranges) == 0 {
			d.Fail()
		}
	}
	if len(d.Rest) > 0 {
		d.Fail()
	}
	return req, d.err()
}

func encodeScanPage(page *ScanPage) []byte {
	const usualOverhead = 64 // typical size of an entry, excluding its key and value
	size := 0
	for i := range page.Entries {
		size += usualOverhead + len(page.Entries[i].Key) + len(page.Entries[i].Value)
	}
	dst := binary.AppendUvarint(make([]byte, 0, size), uint64(page.NextPartition))
	dst = appendBytes(dst, page.NextFrom)
	dst = binary.AppendUvarint(dst, uint64(len(page.Entries)))
	for i := range page.Entries {
		e := &page.Entries[i]
		flags := entryFlags(&e.Entry)
		dst = append(dst, flags)
		dst = binary.AppendUvarint(dst, uint64(e.Partition))
		dst = binary.AppendUvarint(dst, uint64(e.Size))
		dst = appendBytes(dst, e.Key)
		dst = appendEntry(dst, &e.Entry, flags)
	}
	if len(page.Bound)+len(page.Flushed) > 0 || page.Mark > 0 {
		dst = appendInt(appendBytes(dst, page.Bound), len(page.Flushed))
		for _, at := range page.Flushed {
			dst = binary.AppendUvarint(dst, at)
		}
	}
	if page.Mark > 0 {
		dst = binary.AppendUvarint(dst, page.Mark)
	}
	return dst
}

// decodeScanPage decodes a page. Its keys and values point into body.
func decodeScanPage(body []byte) (ScanPage, error) {
	d := newDecoder(body)
	page := ScanPage{NextPartition: d.int(), NextFrom: d.bytes()}
	n := d.count(minScanEntry)
	if n > 0 {
		// A decoded entry can be many times larger than its encoding, so limit the preallocation.
		page.Entries = make([]ScanEntry, 0, min(n, 1024))
	}
	for i := 0; i < n && !d.Failed; i++ {
		var e ScanEntry
		flags := d.Byte()
		d.known(flags, resDeleted|resVersion|resExpires|resContentType|resValue)
		e.Partition = d.int()
		e.Size = d.int()
		e.Key = d.bytes()
		d.entry(&e.Entry, flags)
		page.Entries = append(page.Entries, e)
	}
	if len(d.Rest) > 0 {
		page.Bound = d.bytes()
		for range min(d.count(1), maxScanList) {
			page.Flushed = append(page.Flushed, d.Uvarint())
		}
		if len(d.Rest) > 0 {
			page.Mark = d.Uvarint()
			if page.Mark == 0 {
				d.Fail()
			}
		} else if len(page.Bound)+len(page.Flushed) == 0 {
			d.Fail()
		}
	}
	if len(d.Rest) > 0 {
		d.Fail()
	}
	return page, d.err()
}
