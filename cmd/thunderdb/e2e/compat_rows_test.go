package e2e

import (
	"fmt"
	"slices"
	"strings"
)

// compatRow is a sequence of requests, in the notation of compat_script_test.go. It needs no expected result, because
// the release provides that.
type compatRow struct {
	name   string
	traits rowTraits
	script string
}

// rowTraits decide in which columns a row runs.
type rowTraits uint

const (
	smallRow    rowTraits = 1 << iota // It is cheap.
	wideRow                           // It has thousands of keys or elements.
	largeRow                          // It stores megabytes.
	coreRow                           // CI also runs it under faults.
	anyKeyRow                         // It needs keys that it cannot choose, so it survives a partial outage only by luck.
	allNodesRow                       // It needs every member.
	aloneRow                          // It would disturb concurrent rows.
	listingRow                        // It needs a store that can list its keys.
	flushRow                          // It flushes a database.
	crashRow                          // Its steps after "then" assert what must be readable after a crash.
	fullRow                           // Its steps after "then" need no free space.
	pipelineRow                       // It also runs between distant nodes.
	minorityRow                       // Its steps after "then" need only one replica.
)

func newRow(name string, traits rowTraits, steps ...string) *compatRow {
	return &compatRow{name: name, traits: traits, script: strings.Join(steps, " ; ")}
}

func (r *compatRow) is(traits rowTraits) bool { return r.traits&traits != 0 }

func compatRows() []*compatRow {
	return slices.Concat(oneKeyRows(), multiKeyRows(), pipelineRows(), transactionRows(), messageRows(), httpRows(), cliRows(), eventRows(), wideRows())
}

func oneKeyRows() []*compatRow {
	return []*compatRow{
		newRow("strings", smallRow|coreRow, `SET $a one ; other GET $a ; SET $a two NX ; SET $a two XX GET ; SETNX $b '' ; GETSET $b x`,
			`APPEND $a s ; SETRANGE $a 6 x ; GETRANGE $a 1 -2 ; STRLEN $a ; GETDEL $a ; GET $a ; DELIFEQ $b x`),
		newRow("counters", smallRow, `INCR $a ; other INCRBY $a 10 ; DECR $a ; DECRBY $a 3 ; INCRBYFLOAT $a 0.5`),
		newRow("bitmaps", smallRow, `SETBIT $a 100 1 ; GETBIT $a 100 ; BITCOUNT $a ; BITPOS $a 1 ; BITFIELD $a INCRBY u8 0 300 GET i4 4`),
		newRow("expiry", smallRow, `SETEX $a 9000 v ; EXPIREAT $a 4000000000 ; EXPIRETIME $a ; PERSIST $a ; TTL $a ; GETEX $a PXAT 1 ; PTTL $a`),
		newRow("hashes", smallRow, `HSET $a f 1 g 2 ; HSETNX $a f 3 ; HINCRBY $a f 4 ; HMGET $a f x ; HDEL $a g ; HGETALL $a ; HSCAN $a 0`),
		newRow("field expiry", smallRow, `HSET $a f 1 g 2 ; HEXPIREAT $a 4000000000 FIELDS 1 f ; HEXPIRETIME $a FIELDS 2 f g ; HGETDEL $a FIELDS 1 f`),
		newRow("lists", smallRow, `RPUSH $a c a b ; LPUSH $a z ; LINSERT $a AFTER a y ; LSET $a 0 x ; LPOS $a b ; RPOP $a 2 ; LRANGE $a 0 -1`),
		newRow("sets", smallRow, `SADD $a x y z ; SREM $a y ; SMISMEMBER $a x y ; SCARD $a ; sorted SMEMBERS $a ; sorted SPOP $a 2`),
		newRow("sorted sets", smallRow, `ZADD $a 1 x 2.5 y 3 z ; ZINCRBY $a 2 x ; ZRANK $a z ; ZRANGE $a 2 +inf BYSCORE WITHSCORES ; ZPOPMIN $a`),
		newRow("geo", smallRow, `GEOADD $a 13.4 52.5 x 2.35 48.85 y ; GEODIST $a x y km ; GEOSEARCH $a FROMMEMBER x BYRADIUS 900 km ASC WITHCOORD`),
		newRow("streams", smallRow, `XADD $a 1-1 f v ; XADD $a 2-* f w ; XRANGE $a - + ; XDEL $a 1-1 ; XLEN $a ; XREAD STREAMS $a 0`),
		newRow("stream groups", smallRow, `XADD $a 1-1 f v ; XGROUP CREATE $a g 0 ; XREADGROUP GROUP g c STREAMS $a > ; XPENDING $a g ; XACK $a g 1-1`),
		newRow("HyperLogLog", smallRow, `PFADD $a <200 e#> ; PFCOUNT $a`),
		newRow("key commands", smallRow, `SET $a 12 ; TYPE $a ; OBJECT ENCODING $a ; DUMP $a ; EXISTS $a ; TOUCH $a ; UNLINK $a ; DEL $a`),
		newRow("error replies", smallRow, `SET $a x ; INCR $a => ^-ERR ; LPOP $a => ^-WRONGTYPE ; MSET $a 1 $b => ^-ERR ; NOSUCH => ^-ERR`),
		newRow("connection", smallRow, `PING ; ECHO x ; CLIENT SETNAME me ; CLIENT GETNAME ; ACL WHOAMI ; COMMAND GETKEYS MSET a 1 b 2 ; RESET`),
		newRow("server", smallRow, `INFO server ~ redis_(version|mode):\S+ ; CONFIG GET databases ; COMMAND INFO mget del ; ROLE ~ master`),
		newRow("RESP3", smallRow, `HELLO 3 ~ "proto" :3 ; HSET $a f 1 ; HGETALL $a ; ZADD $b 1.5 x ; ZSCORE $b x ; MGET $a $c`),
		newRow("pipeline", smallRow, `<20|SET $k# #> | <20|INCR $k#> | <20|GET $k#> | <20|DEL $k#>`),
		newRow("pipeline on one key", smallRow, `<20|INCR $a | GET $a | APPEND $a 0 | SET $a #>`),
	}
}

func multiKeyRows() []*compatRow {
	return []*compatRow{
		newRow("MSET", smallRow|coreRow, `MSET <10 $k# v#> ; other <10|GET $k#>`),
		newRow("MGET", smallRow|coreRow, `<5|SET $w# v> ; MGET <5 $w#> $none ; EXISTS $w0 $w0 $none ; TOUCH $w1 $w2`),
		newRow("DEL", smallRow|coreRow, `<6|SET $k# v> ; DEL $k0 $k1 $k1 $none ; UNLINK $k2 $k3 ; other MGET <6 $k#>`),
		newRow("LCS", smallRow, `SET $a thunder ; SET $b wonder ; LCS $a $b`),
		newRow("MSET of one key twice", smallRow, `MSET $a 1 $a 2 $b '' ; MGET $a $a $b`),
		newRow("MSET over types and TTLs", smallRow, `HSET $a f v ; SETEX $b 9000 v ; MGET $a $b ; MSET $a 1 $b 2 ; TYPE $a ; TTL $b ; INCR $a`),
		newRow("MSET of busy keys", smallRow, `<10;MSET $wa v $wb v ; MGET $wa $wb> ; DEL $wa $wb ~ ^:`),
		newRow("MSET in a pipeline", smallRow|coreRow, `<10|MSET $a# 1 $b# 2> | <10|MGET $a# $b#> | <10|DEL $a# $b#> | GET $a0`),
		newRow("MSET in a mixed pipeline", smallRow, `<10|MSET $a # $b # | INCR $a | MGET $a $b | DEL $a $b | EXISTS $a $b>`),
		newRow("MSET and EXPIRE in a pipeline", smallRow, `MSET <20 $k# v> | <20|EXPIREAT $k# 4000000000> ; other EXPIRETIME $k7`),
		newRow("MSET beside a bad one", smallRow, `MSET $a 1 $b 2 | MSET $c 1 @2000 2 | MSET $d 1 $e 2 => ^\+OK -ERR.* \+OK ; MGET $a $b $d $e`),
		newRow("MGET and DEL of invalid keys", smallRow, `SET $a 1 ; MGET $a '' @2000 => ^(\*|-ERR) ; DEL $a '' @2000 => ^(:|-ERR) ; GET $a`),
		newRow("MSET with hash tags", smallRow|anyKeyRow, `<4;MSET {#}$a 1 {#}$b 2> ; MGET <4 {#}$a> ; DEL <4 {#}$a {#}$b>`),
		newRow("MSET and HTTP", smallRow, `http PUT /v1/kv/$a Content-Type:text/x old ; MSET $a 1 $b 2 ; http GET /v1/kv/$a`,
			`http PUT /v1/kv/$b?w=1 If-Match:* 3 ; DEL $a $c ; http PUT /v1/kv/$a If-None-Match:* new`),
		newRow("MSET and listings", smallRow|anyKeyRow|listingRow, `MSET <9 $k# v> ; DEL $k0 $k1 ; sorted other KEYS $P* ; sorted http GET /v1/export?prefix=$P`),
		newRow("SCAN", smallRow|anyKeyRow|listingRow, `<100|SET $k# v> ; HSET $a f v ; DEL $k0 ; sorted scan MATCH $P* ; scan MATCH $P* TYPE hash`,
			`MULTI | SCAN 0 MATCH $a | EXEC ~ QUEUED ; http POST /v1/command ["SCAN","0"] => ^400 ~ ^400`),
		newRow("listings and SCRIPT in MULTI", smallRow|anyKeyRow|listingRow,
			`MULTI | KEYS $a | SET $a 1 | KEYS $a | SCRIPT LOAD return | DEL $a | KEYS $a | EXEC`),
		newRow("MSET and WATCH", smallRow, `WATCH $a ; other MSET $a 1 $b 2 ; MULTI | SET $a 3 | EXEC ; WATCH $a ; MGET $a $b ; MULTI | INCR $a | EXEC`),
		newRow("databases", smallRow|anyKeyRow, `SELECT 3 ; MSET $a 1 $b 2 ; other MGET $a $b ; MOVE $a 0 ; other GET $a ; DEL $a $b`),
		newRow("flush", smallRow|anyKeyRow|listingRow|flushRow, `SELECT 9 ; FLUSHDB ; MSET $a 1 $b 2 $c 3 ; DEL $b $c ; RANDOMKEY ; FLUSHDB ; MGET $a $b ; DBSIZE`),
	}
}

func transactionRows() []*compatRow {
	return []*compatRow{
		newRow("RENAME and COPY", smallRow, `MSETNX $a 1 $b 2 ; RENAME $a $c ; RENAMENX $b $c ; COPY $c $d ; BITOP OR $e $b $d ; MGET $a $c $d $e`),
		newRow("several collections", smallRow, `SADD $a 1 2 ; SADD $b 2 3 ; SINTER $a $b ; SMOVE $a $b 1 ; ZUNIONSTORE $c 2 $a $b`,
			`SORT $b DESC STORE $d ; LMOVE $d $e LEFT RIGHT ; PFADD $f x ; PFMERGE $g $f ; PFCOUNT $f $g`),
		newRow("blocking pop", smallRow, `send BLPOP $a $b 0 ; other RPUSH $b job ; receive job ; BZPOPMIN $c 0.01`),
		newRow("MULTI on one key", smallRow|coreRow, `MULTI | INCR $a | EXPIRE $a 9000 | GET $a | EXEC ; MULTI | DEL $a | DISCARD ; GET $a`),
		newRow("MULTI", smallRow, `WATCH $a ; MULTI | MSET $a 1 $w v | HSET $b f v | MGET $a $w | DEL $a $b | EXEC`),
		newRow("MULTI with errors", smallRow, `MULTI | SET $a x | INCR $a | SET $b y | EXEC => not an integer ; MULTI | GET | EXEC => EXECABORT`),
		newRow("script without keys", smallRow, `EVAL 'return {1, cjson.encode({a=ARGV[1]}), redis.sha1hex("")}' 0 x`),
		newRow("script on one key", smallRow, `EVAL 'return redis.call("INCRBY", KEYS[1], 5)' 1 $a ; EVAL_RO 'return redis.call("GET", KEYS[1])' 1 $a`),
		newRow("script on two keys", smallRow, `EVAL 'redis.call("MSET", KEYS[1], 1, KEYS[2], "v") return redis.call("MGET", unpack(KEYS))' 2 $a $w`),
		newRow("stored script", smallRow|anyKeyRow, `SCRIPT LOAD 'return 1' ; other EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0`),
	}
}

func messageRows() []*compatRow {
	const (
		resp3 = `HELLO 3 ~ "proto" :3`
		keys  = ` ~ $P\w+`
		// Invalidations have no order, so unwanted ones get time to arrive before the wanted one.
		marker = `other BLPOP untracked 1.2 ; other SET $end 1 ; sorted receive $end` + keys
	)
	return []*compatRow{
		newRow("Pub/Sub", smallRow, `SUBSCRIBE $a ; PSUBSCRIBE $b* ; other PUBLISH $a one ; receive one ; other PUBLISH $b two ; receive two`),
		newRow("MULTI with PUBLISH", smallRow, `SUBSCRIBE $c ; other MULTI | SET $a 1 | PUBLISH $c one | SPUBLISH $c x | PUBLISH $c two | EXEC`,
			`receive one two ; other MULTI | PUBLISH $c three | EXEC ; receive three`),
		newRow("MULTI with many PUBLISH", wideRow, `MULTI | INCR $a | <9000|PUBLISH $c #> | EXEC ; MULTI | INCR $a | <20000|PUBLISH $c #> | EXEC`),
		newRow("MULTI with large PUBLISH", largeRow, `MULTI | SET $a @900000 | <4|PUBLISH $c @1000000> | EXEC`,
			`MULTI | DEL $a | <6|PUBLISH $c @1000000> | EXEC`),
		newRow("script with PUBLISH", smallRow, `SUBSCRIBE $c`,
			`other EVAL 'redis.call("INCR", KEYS[1]) redis.call("PUBLISH", ARGV[1], "one")' 1 $a $c ; receive one`),
		newRow("long script with large PUBLISH", largeRow,
			`EVAL 'for i = 1, 60000 do end for i = 1, 3 do redis.call("PUBLISH", "c", ARGV[1]) end return redis.call("INCR", KEYS[1])' 1 $a @900000`),
		newRow("tracking", smallRow|anyKeyRow, resp3, `SET $c 1 ; CLIENT TRACKING ON ; MGET $a $b $c`,
			`other MSET $a 1 $b 2 ; other DEL $c $d ; sorted receive $a $b $c`+keys),
		newRow("tracking a prefix", smallRow|anyKeyRow, resp3, `CLIENT TRACKING ON BCAST PREFIX $P ; other MSET $a 1 $b 2 ; sorted receive $a $b`+keys),
		newRow("NOLOOP with MSET", smallRow|anyKeyRow, resp3, `CLIENT TRACKING ON NOLOOP ; MGET $a $b $end ; MSET $a 1 $b 2`, marker),
		newRow("BCAST NOLOOP with DEL", smallRow|anyKeyRow, resp3, `CLIENT TRACKING ON BCAST PREFIX $P NOLOOP ; MSET $a 1 $b 2 ; DEL $a $b`, marker),
		newRow("keyspace events", smallRow|anyKeyRow|aloneRow, `other CONFIG SET notify-keyspace-events KA ; PSUBSCRIBE __keyspace@0__:$P*`,
			`other MSET $a 1 $b 2 ; sorted receive $a $b ; other DEL $a $none $b ; sorted receive $a $b ; other CONFIG SET notify-keyspace-events ''`),
	}
}

func httpRows() []*compatRow {
	const eitherStatus = ` => ^[24]00 ~ ^\d+`
	return []*compatRow{
		newRow("HTTP key", smallRow|coreRow, `http PUT /v1/kv/$a?ttl=1h Content-Type:text/plain hello ; http GET /v1/kv/$a ; http HEAD /v1/kv/$a`,
			`http GET /v1/kv/?key=$a Range:bytes=1-2 ; http DELETE /v1/kv/$a ; http GET /v1/kv/$a => ^404 ~ "code":"\w+"`),
		newRow("HTTP conditions", smallRow, `http PUT /v1/kv/$a If-None-Match:* 1 ; http PUT /v1/kv/$a If-None-Match:* 2 => ^412 ~ "code":"\w+"`),
		newRow("HTTP PATCH", smallRow, `http PATCH /v1/kv/$a {"add":5} ; http PATCH /v1/kv/$a {"append":"x"} ; GET $a`),
		newRow("HTTP PATCH with junk", smallRow, `http PATCH /v1/kv/$a {"add":1}]junk`+eitherStatus, `http PATCH /v1/kv/$a {"add":1,"add":2}`+eitherStatus),
		newRow("HTTP batch with two keys in one operation", smallRow, `http POST /v1/batch [{"op":"get","key":"$a","key":"$b"}]`+eitherStatus),
		newRow("HTTP redundant fields", smallRow, `http PATCH /v1/kv/$a {"add":1,"append":null} ; http POST /v1/batch [{"op":"get","key":"$a","key":"$a"}]`),
		newRow("HTTP export with filters", smallRow|anyKeyRow|listingRow, `http GET /v1/export?prefix=$P&match=$P*`+eitherStatus,
			`http GET /v1/export?prefix=$P&prefx=$P`+eitherStatus),
		newRow("HTTP export through a gateway", smallRow|anyKeyRow|listingRow, `SET $a 1 ; http GET /v1/export?prefix=$P&_=17&rnd=1&key=k&version=3&match=`),
		newRow("HTTP deletion with an empty selector", smallRow|anyKeyRow|listingRow, `http DELETE /v1/keys?prefix=$P&end=`+eitherStatus),
		newRow("HTTP deletion with a body", smallRow|anyKeyRow|listingRow, `http DELETE /v1/keys?prefix=$P dry_run=true`+eitherStatus),
		newRow("HTTP batch with a value on a delete", smallRow, `http POST /v1/batch [{"op":"delete","key":"$a","value":"1"}]`+eitherStatus),
		newRow("HTTP deletion as the console sends it", smallRow|anyKeyRow|listingRow, `SET $a 1 ; http DELETE /v1/keys?prefix=$P&db=0&dry_run=false&cursor=`),
		newRow("HTTP write with an empty db", smallRow, `http POST /v1/txn?db= {"then":[{"op":"delete","key":"$a"}]}`+eitherStatus),
		newRow("HTTP repeated prefix", smallRow|anyKeyRow|listingRow, `http GET /v1/keys?prefix=$a&prefix=$b`+eitherStatus),
		newRow("HTTP redundant parameters", smallRow|anyKeyRow|listingRow, `SET $a 1 ; http GET /v1/keys?prefix=$a&prefix=$a&tag=1&tag=2`),
		newRow("HTTP read with a ttl", smallRow, `SET $a 1 ; http GET /v1/kv/$a?ttl=1h`+eitherStatus,
			`http POST /v1/batch [{"op":"get","key":"$a","ttl":60}]`+eitherStatus),
		newRow("HTTP read with the TTL header", smallRow, `SET $a 1 ; http GET /v1/kv/$a ThunderDB-TTL:1h ; TTL $a`),
		newRow("HTTP collection", smallRow, `http PUT /v1/kv/$a?type=hash {"f":"v"} ; http GET /v1/kv/$a ; HGETALL $a`),
		newRow("HTTP consistency", smallRow|allNodesRow, `http PUT /v1/kv/$a ThunderDB-Consistency:all v ; http GET /v1/kv/$a?r=1`,
			`http POST /v1/command ThunderDB-Consistency:all ["MSET","$a","1","$b","2"] ; http GET /v1/kv/$b?r=1`),
		newRow("HTTP consistency parameter", smallRow, `http PUT /v1/kv/$a?consistency=strong v ; http GET /v1/kv/$a?consistency=quorum`),
		newRow("HTTP batch", smallRow, `http POST /v1/batch [{"op":"put","key":"$a","value":"1"},{"op":"get","key":"$a"},{"op":"delete","key":"$b"}]`),
		newRow("HTTP transaction", smallRow, `http POST /v1/txn {"if":[{"key":"$a","exists":false}],"then":[<2,{"op":"add","key":"$k#","by":3}>]}`),
		newRow("HTTP command", smallRow|coreRow, `http POST /v1/command ["MSET","$a","1","$b","2"] ; http POST /v1/command ["MGET","$a","$c"]`,
			`http POST /v1/command/check ["DEL","$a","$b"] ; http POST /v1/command ["DEL","$a","$b"]`),
		newRow("HTTP bulk of missing keys", smallRow, `SET $k1 kept ; SET $k2 gone ; DEL $k2`,
			`http POST /v1/bulk Content-Type:text/plain If-None-Match:* '<20/$k# v#>' => "failed":0,.*"done" ~ \{[^{]*"done".* ; <20|GET $k#>`),
		newRow("HTTP bulk", smallRow, `http POST /v1/bulk Content-Type:text/plain '<5/$k# v#>' => "failed":0,"done" ~ \{[^{]*"done".* ; GET $k4`),
		newRow("HTTP listing", smallRow|anyKeyRow|listingRow, `<5|SET $k# v> ; sorted http GET /v1/keys?prefix=$P ; http DELETE /v1/keys?prefix=$P ; GET $k0`),
		newRow("HTTP legacy routes", smallRow, `http POST /put {"$a":[1]} ; http POST /batch {"$b":"1","$c":"2"} ; http GET /get/$a ; http DELETE /delete/$b`),
		newRow("HTTP probes", smallRow, `http GET /livez ; http GET /startupz ; http GET /readyz ; http GET /ping ; http GET /v1/whoami`),
		newRow("HTTP monitoring", smallRow, `http GET /v1/cluster ~ "name":"n\d" ; http GET /v1/ring ~ "(partitions|replicas)":\d+`,
			`http GET /metrics ~ ^200 \S+ ; http GET /v1/explain/$a ~ "key":"[^"]+" ; http GET /v1/slowlog ~ ^200 \S+ ; http GET / ~ ^200 \S+`),
		newRow("HTTP wrong requests", smallRow, `http GET /v1/nosuch => ^404 ~ "code":"\w+" ; http PUT /v1/txn => ^405 ~ "code":"\w+"`),
	}
}

func cliRows() []*compatRow {
	return []*compatRow{
		newRow("CLI key", smallRow, `cli put $a - --ttl 1h stdin 5 ; cli add $a 2 ; cli get $a ; cli delete $a ; cli get $a => ^exit 3`),
		newRow("CLI command", smallRow, `cli command MSET $a 1 $b 2 ; cli command DEL $a $b`),
		newRow("CLI txn", smallRow, `cli txn stdin {"if":[{"key":"$a","exists":true}],"else":[{"op":"put","key":"$b","value":"v"}]} => ^exit 8`),
		newRow("CLI import", smallRow, `cli import - --format csv --header=false stdin '<5/$k#,v#>' ~ ^exit 0 ; MGET <5 $k#>`),
		newRow("CLI listing", smallRow|anyKeyRow|listingRow, `MSET $a 1 $b 2 ; RPUSH $c x ; cli keys $P --sort ; sorted cli export $P ; cli delete --prefix $P`),
		newRow("CLI watch", smallRow|anyKeyRow|listingRow, `MSET $a 1 $b 2 ; sorted cli watch $P --initial --limit 2 ~ $P\w+`),
		newRow("CLI health", smallRow, `cli health ; cli explain $a ~ ^exit 0`),
		newRow("CLI status --wait", smallRow|allNodesRow, `cli status --wait --timeout 20s ~ ^exit 0`),
	}
}

// commandLineRows run only on a healthy cluster, while it is still nearly empty.
func commandLineRows() []*compatRow {
	const eitherExit = ` => ^exit [02] ~ ^exit.\d`
	return []*compatRow{
		newRow("CLI backup and restore", smallRow, `MSET $a 1 $b 2 ; cli backup $D ~ ^exit 0 ; DEL $a $b ; cli backups $D --verify ~ ^exit 0`,
			`cli restore $D --prefix $P --yes ~ ^exit 0 ; MGET $a $b`),
		newRow("CLI RDB file", smallRow, `HSET $a f v ; cli export $P --file $D/x.rdb ; DEL $a ; cli import $D/x.rdb ~ ^exit 0 ; HGETALL $a`),
		newRow("CLI status table", smallRow, `sorted cli status => ^exit [04] ~ (?m)^.*PARTITIONS.*$`),
		newRow("CLI dry runs", smallRow, `cli replicas 2 --dry-run ~ ^exit 0 ; cli plan n4 ~ ^exit 0 ; cli layout ~ grouped`),
		newRow("CLI empty bound", smallRow, `SELECT 5 ; SET $a v ; cli delete --db 5 --start $P --end ''`+eitherExit, `EXISTS $a`),
		newRow("CLI repeated prefix", smallRow, `cli keys --prefix $a --prefix $b`+eitherExit),
		newRow("CLI redundant flags", smallRow, `SET $a v ; cli delete --prefix $a --prefix $a --yes`),
		newRow("CLI bounds with a dash", smallRow|anyKeyRow|listingRow, `cli delete --start -5 --end -Nx3k9 ; cli delete --start=--a --end=-n`),
		newRow("CLI bound that resembles a flag", smallRow|anyKeyRow|listingRow, `cli delete --start --a --end -n`+eitherExit),
		newRow("CLI empty input", smallRow, `SET $a v ; cli put $a`+eitherExit, `STRLEN $a`),
		newRow("CLI empty value", smallRow, `SET $a v ; cli put $a '' ; GET $a`),
		newRow("HTTP snapshot of a binary value", smallRow, `SETBIT $a 0 1 ; http GET /snapshot?scope=cluster => ^406 ~ ^406 ; DEL $a`),
		newRow("CLI credentials", smallRow, `cli certs ca --dir $D ~ ^exit 0 ; cli token create app --allow read --tokens $D/t ~ ^exit 0`),
		newRow("CLI usage", smallRow, `cli version ~ ^exit 0 ; cli get => ^exit 2 ; cli nosuch => ^exit 2 ; cli forget nobody --yes => ^exit 3`),
	}
}

// eventRows have a part that runs after a crash, or once the stores are full.
func eventRows() []*compatRow {
	const (
		old    = `<40|SET $k# old>`
		allNew = `then ; <40|GET $k#> => ^("new" ?)+$ ; MGET <40 $k#> => ^..("new".)+$`
		gone   = `then ; <40|EXISTS $k#> => ^(:0 ?)+$`
	)
	return []*compatRow{
		newRow("SET lasts", smallRow|coreRow|crashRow, old, `<40|SET $k# new>`, allNew),
		newRow("MSET lasts", smallRow|coreRow|crashRow, old, `MSET <40 $k# new>`, allNew),
		newRow("pipelined MSET lasts", smallRow|crashRow, old, `<40|MSET $k# new $x# new>`, allNew),
		newRow("DEL lasts", smallRow|coreRow|crashRow, old, `DEL <40 $k#>`, gone),
		newRow("SET after MSET lasts", smallRow|crashRow, `MSET <40 $k# old> ; <40|SET $k# new>`, allNew),
		newRow("HTTP batch lasts", smallRow|crashRow, old, `http POST /v1/batch [<40,{"op":"delete","key":"$k#"}>]`, gone),
		newRow("updates last", smallRow|crashRow, `INCR $a ; HSET $b f new ; then ; GET $a => "1" ; HGET $b f => new`),
		newRow("MULTI lasts", smallRow|crashRow|anyKeyRow, old, `MULTI | <40|SET $k# new> | EXEC`, allNew),
		newRow("keys stay writable", smallRow|crashRow, `MSET $a 1 $b 2 ; MGET $a $b ; then ; SET $a 3 ; MSET $a 4 $b 5 ; DEL $a $b => :2`),

		newRow("reads need no space", smallRow|fullRow, `<40|SET $k# @1000> ; then ; MGET <40 $k# $none#> ; EXISTS <40 $k#>`),
		newRow("replacing needs no space", smallRow|fullRow, `<9|SET $k# @40000> ; then ; SET $k0 @39999 ; MSET <9 $k# @39998> ; MGET <9 $k#>`),
		newRow("popping needs no space", smallRow|fullRow, `RPUSH $a x y z ; then ; LPOP $a ; LMOVE $a $a LEFT RIGHT`),
		newRow("deleting needs no space", smallRow|fullRow, `<40|SET $k# @1000> ; then ; DEL <40 $k#> ; EXISTS <40 $k#>`),
		newRow("shrinking needs no space", smallRow|fullRow, `<9|SET $k# @40000> ; then ; MSET <9 $k# v> ; MGET <9 $k#>`),
	}
}

func wideRows() []*compatRow {
	return []*compatRow{
		newRow("wide MGET", wideRow, `<6000|SET $w# v> ; MGET <6000 $w#> ; EXISTS <6000 $w#>`),
		newRow("wide MSET and DEL", wideRow, `MSET <3000 $w# v> $a 1 ; other GET $a ; DEL <3000 $w#> $a ~ ^: ; other GET $a`),
		newRow("MSET of 1,100 keys", wideRow, `MSET <1100 $k# #> ; other MGET <1100 $k#> ; UNLINK <1200 $k#>`),
		newRow("MSET of 9,000 keys", wideRow, `MSET <9000 $k# #> ; DEL <9000 $k#>`),
		newRow("wide pipeline", wideRow, `<600|MSET $a# 1 $b# 2> | <600|MGET $a# $b#> | <600|DEL $a# $b#>`),
		newRow("wide MULTI", wideRow|anyKeyRow, `MULTI | <1100|INCR $k#> | EXEC`),
		newRow("wide script", wideRow|anyKeyRow, `EVAL 'for i, k in ipairs(KEYS) do redis.call("SET", k, i) end' 1100 <1100 $k#> ; GET $k1099`),
		newRow("wide collections", wideRow|anyKeyRow, `HSET $a <3000 f# v#> ; RPUSH $b <3000 e#> ; ZADD $c <3000 # m#> ; sorted HGETALL $a`,
			`LRANGE $b 0 -1 ; ZRANK $c m2999 ; MGET $a $b ; EXISTS $a $b ; MSET $a 1 $d 2 ; DEL $a $b $c`),
		newRow("wide HTTP requests", wideRow, `http POST /v1/batch [<1100,{"op":"put","key":"$w#","value":"v"}>] ~ ^200`,
			`http POST /v1/command ["MGET",<1100,"$w#">]`),
		newRow("wide import", wideRow, `cli import - stdin '<2000/$k# v#>' ~ ^exit 0 ; EXISTS <2000 $k#>`),
		newRow("large value", largeRow, `SET $a @900000 ; APPEND $a x ; other GET $a ; http PUT /v1/kv/$a @800000 ; http GET /v1/kv/$a ; DEL $a`),
		newRow("large MSET", largeRow, `MSET <6 $k# @900000> ; MSET <6 $k# @800000> ; other MGET <6 $k#> ; DEL <6 $k#>`),
	}
}

// nearlyFullRows use most of the free space.
func nearlyFullRows() []*compatRow {
	return []*compatRow{
		newRow("MSET into the last space", largeRow, `MSET <30 $k# @100000> ; MGET <30 $k#> ; DEL <30 $k#>`),
		newRow("MSET over the last space", largeRow, `<30;SET $k# @100000> ; MSET <30 $k# @99999> ; MGET <30 $k#>`),
		newRow("SET into the space of a DEL", largeRow, `<30;SET $k# @100000> ; DEL <30 $k#> ; <30|SET $x# @100000>`),
		newRow("MSET again and again", largeRow, `<40;MSET $a #@100000 $b #@100000> ; MGET $a $b`),
	}
}

// littleMemoryRows touch more data than a request may hold in memory.
func littleMemoryRows() []*compatRow {
	fill := fmt.Sprintf(`<%d;SET ballast# @100000> ; <50;SET $k# @1000000>`, ballastKeys)
	return []*compatRow{
		newRow("MSET during an export", largeRow, fill, `during export ; <50;MSET $k# new $a v>`),
		newRow("MSET during a backup", largeRow, fill, `during backup ; <50;MSET $k# new $a v>`),
		newRow("DEL during an export", largeRow, fill, `during export ; <50;DEL $k# $a>`),
		newRow("MGET of 20 MB", largeRow, `<20;SET $k# @1000000> ; MGET <20 $k#> ; MSET <20 $k# v>`),
		newRow("DEL of 60 MB", largeRow, `<60;SET $k# @1000000> ; EXISTS <60 $k#> ; DEL <60 $k#>`),
	}
}
