package e2e

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/delayproxy"
)

// This file has the columns whose nodes are as far apart as zones.

const (
	compatRoundTrip = 6 * time.Millisecond
	mixedPipeline   = `<4|INCR $n# | GET $s# | HSET $h# f # | SET $s# new | DEL $d#>`
)

func pipelineRows() []*compatRow {
	const (
		traits  = smallRow | pipelineRow
		written = `<4|GET $n# | GET $s#> => ^("1" "new" ?)+$`
	)
	return []*compatRow{
		newRow("mixed pipeline", traits, `SET $d1 v`, mixedPipeline, mixedPipeline, `other MGET $n0 $s1 $d1 $none ; other INCR $n3`),
		newRow("mixed pipeline lasts", traits|crashRow, mixedPipeline, `then`, written),
		newRow("mixed pipeline with errors", traits, `SET $n1 x ; SET $h2 x`, mixedPipeline+` | SET $a 1 NO | GET @2000 | INCR $a => WRONGTYPE`),
		newRow("mixed pipeline in RESP3", traits, `HELLO 3 ~ "proto" :3`, mixedPipeline+` | HGETALL $h1 | ZINCRBY $z 1.5 m | MGET $n0 $none`),
		newRow("mixed pipeline and HTTP", traits, mixedPipeline, `http GET /v1/kv/$s0 ; http PUT /v1/kv/$s1 If-Match:* v ; http DELETE /v1/kv/$s2`),
		newRow("mixed pipeline and WATCH", traits, `WATCH $s0 ; other `+mixedPipeline, `MULTI | INCR $n0 | EXEC ; WATCH $s0 ; MULTI | INCR $n0 | EXEC`),
		newRow("mixed pipeline on busy keys", traits, `<5|SET $w# v | GET $w# | INCR $n# | EXISTS $w#>`),
		newRow("mixed pipeline on large values", traits, `SET $s2 @200000 ; SET $d0 @200000`, mixedPipeline, written),
		newRow("mixed pipeline needs no space", traits|fullRow, `<6|SET $k# @9000> ; then ; <6|DEL $k# | SET $x# @1000 | STRLEN $x#>`),
		newRow("mixed pipeline and tracking", traits|anyKeyRow|aloneRow, `HELLO 3 ~ "proto" :3 ; CLIENT TRACKING ON ; MGET $n0 $s3`,
			`other `+mixedPipeline, `sorted receive $n0 $s3 ~ $P\w+`),
	}
}

// distantColumns repeats some columns between distant nodes.
func distantColumns(near []*compatColumn) []*compatColumn {
	repeated := []string{
		"first down", "crash", "crash of all disk nodes", "crash with one replica", "two of six down with the journal",
		"eviction", "full", "slow node", "writers", "export",
	}
	columns := []*compatColumn{
		{name: "healthy", baseline: true, inCI: pipelineRow},
		{name: "per key", flags: []string{"--redis-per-key"}},
		{
			name: "majority lost", victims: []int{0, 1}, events: compatActions{loseMajority}, only: minorityRow, inCI: minorityRow,
			baseline: true, own: []*compatRow{newRow("mixed pipeline and one replica", minorityRow, mixedPipeline, `then`,
				`<4;http PUT /v1/kv/$s#?w=1 alone> ; <4;http GET /v1/kv/$s#?r=1>`)},
		},
	}
	for _, column := range near {
		if slices.Contains(repeated, column.name) {
			copied := *column
			copied.own = nil
			copied.inCI = 0
			columns = append(columns, &copied)
		}
	}
	for _, column := range columns {
		column.name = "distant " + column.name
		column.distant = true
		column.prepare = slices.Concat(compatActions{measureDistances}, column.prepare)
	}
	return columns
}

// loseMajority returns once the last node accepts writes with W=1, which it does not right after members have gone.
func loseMajority(c *compatCluster) {
	killVictims(c)
	c.require(`http PUT /v1/kv/$a?w=1 v`)
}

// measureDistances sends reads, from which the nodes learn that they are distant.
func measureDistances(c *compatCluster) {
	for range 10 {
		c.require(mixedPipeline)
	}
}

// delayPeers makes the other nodes reach a node, which has not started yet, through a proxy that adds compatRoundTrip.
func (c *compatCluster) delayPeers(n *node) {
	listener, err := delayproxy.Start(n.ip+":0", n.ip+":7947", compatRoundTrip)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { listener.Close() })
	n.args = append(n.args, "--peer-advertise", listener.Addr().String())
}
