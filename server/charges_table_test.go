//go:build !race

package server

// Each command and route has an entry in exactly one of the three tables below. A command is named as in
// COMMAND LIST, and a route as "METHOD /path".

const (
	ownString    = "SET $key $value"
	sharedString = "SET source $value"
	sharedList   = "RPUSH source [element#]"
	sharedHash   = "HSET source [field#,value#]"
	sharedSet    = "SADD source [member#]"
	sharedZSet   = "ZADD source [#,member#]"
	sharedStream = "XADD source 1 [field#,value#]"
	manyKeys     = "MSET [source#,value#]"
	largeKeys    = "8* SET source# $value"
)

// largeRequests has the requests that TestLargeRequestsAreCharged measures. A name may end with a comma
// and a variant.
var largeRequests = map[string]largeRequest{
	"set":              {send: "SET $key $value"},
	"get":              {setup: sharedString, send: "GET source"},
	"getset":           {setup: ownString, send: "GETSET $key small"},
	"append":           {setup: ownString, send: "APPEND $key x"},
	"setrange":         {send: "SETRANGE $key $size x"},
	"strlen":           {setup: sharedString, send: "STRLEN source"},
	"exists":           {setup: largeKeys, send: "EXISTS source1 source2 source3 source4 source5 source6 source7 source8"},
	"mget":             {setup: largeKeys, send: "MGET source1 source2 source3"},
	"mget, many keys":  {setup: manyKeys, send: "MGET [source#]"},
	"mset":             {send: "MSET [key#,value#]"},
	"msetnx":           {send: "MSETNX $key $value $key:2 small"},
	"del":              {setup: manyKeys, send: "DEL [source#]"},
	"lcs":              {setup: "SETRANGE a 1000 x; SETRANGE b 1000 y", send: "LCS a b"},
	"bitop":            {setup: sharedString, send: "BITOP NOT $key source"},
	"copy":             {setup: sharedString, send: "COPY source $key"},
	"copy, collection": {setup: sharedHash, send: "COPY source $key"},
	"rename":           {setup: ownString, send: "RENAME $key $key:2"},
	"dump":             {setup: sharedHash, send: "DUMP source"},
	"restore":          {setup: sharedString, send: "RESTORE $key 0 $dump"},
	"restore, hash":    {setup: sharedHash, send: "RESTORE $key 0 $dump"},
	"pfadd":            {send: "PFADD $key [element#]"},

	"rpush":       {send: "RPUSH $key [element#]"},
	"lrange":      {setup: sharedList, send: "LRANGE source 0 -1"},
	"lpop":        {setup: "RPUSH $key [element#]", send: "LPOP $key $count"},
	"blpop":       {setup: "RPUSH $key $value", send: "BLPOP $key 0"},
	"sort":        {setup: sharedList, send: "SORT source ALPHA"},
	"hset":        {send: "HSET $key [field#,value#]"},
	"hget":        {setup: "HSET source field $value", send: "HGET source field"},
	"hmget":       {setup: sharedHash, send: "HMGET source [field#]"},
	"hgetall":     {setup: sharedHash, send: "HGETALL source"},
	"hscan":       {setup: sharedHash, send: "HSCAN source 0 COUNT $count"},
	"hexpire":     {setup: sharedHash, send: "HEXPIRE source 1000 FIELDS $count [field#]"},
	"srandmember": {setup: "SADD source member", send: "SRANDMEMBER source -$count"},
	"sunion":      {setup: sharedSet, send: "SUNION source source"},
	"zadd":        {send: "ZADD $key [#,member#]"},
	"zrange":      {setup: sharedZSet, send: "ZRANGE source 0 -1 WITHSCORES"},
	"zunionstore": {setup: sharedZSet, send: "ZUNIONSTORE $key 2 source source"},
	"geosearch":   {setup: "GEOADD source [1.#,2,place#]", send: "GEOSEARCH source FROMLONLAT 1 2 BYRADIUS 500 km ASC WITHCOORD"},
	"xadd":        {send: "XADD $key * field $value"},
	"xrange":      {setup: sharedStream, send: "XRANGE source - +"},
	"xreadgroup":  {setup: "XADD $key 1 [field#,value#]; XGROUP CREATE $key group 0", send: "XREADGROUP GROUP group consumer STREAMS $key >"},

	"exec":          {send: "MULTI; 2* SETRANGE $key:# $size x; EXEC"},
	"exec, reads":   {setup: largeKeys, send: "MULTI; 4* GET source#; EXEC"},
	"watch":         {send: "WATCH [key#]"},
	"eval":          {send: "EVAL redis.call('SET',KEYS[1],string.rep('x',ARGV[1])) 1 $key $size"},
	"eval, reply":   {send: "EVAL return(string.rep('x',ARGV[1])) 0 $size"},
	"keys":          {setup: manyKeys, send: "KEYS *"},
	"scan":          {setup: manyKeys, send: "SCAN 0 COUNT $count"},
	"echo":          {send: "ECHO $value"},
	"publish":       {send: "PUBLISH channel $value"},
	"subscribe":     {listen: "SUBSCRIBE channel", send: "PUBLISH channel $value"},
	"pubsub|numsub": {send: "PUBSUB NUMSUB [channel#]"},
	"command|info":  {send: "COMMAND INFO [get]"},

	"PUT /v1/kv/{key}":             {send: "PUT /v1/kv/$key $value"},
	"PUT /v1/kv/{key}, collection": {send: `PUT /v1/kv/$key?type=list [<"element#">]`},
	"GET /v1/kv/{key}":             {setup: sharedString, send: "GET /v1/kv/source"},
	"GET /v1/kv/{key}, collection": {setup: sharedHash, send: "GET /v1/kv/source"},
	"PATCH /v1/kv/{key}":           {setup: ownString, send: `PATCH /v1/kv/$key {"append":"x"}`},
	"GET /v1/explain/{key}":        {setup: sharedString, send: "GET /v1/explain/source"},
	"GET /v1/keys":                 {setup: manyKeys, send: "GET /v1/keys?limit=10000"},
	"GET /v1/keys, values":         {setup: largeKeys, send: "GET /v1/keys?values=true"},
	"GET /v1/keys, sorted values":  {setup: largeKeys, send: "GET /v1/keys?values=true&sort=true"},
	"GET /v1/keys, one level":      {setup: largeKeys, send: "GET /v1/keys?values=true&separator=/"},
	"GET /v1/keys, escaped values": {setup: "8* SETRANGE source# 1000000 x", send: "GET /v1/keys?values=true"},
	"DELETE /v1/keys":              {setup: manyKeys, send: "DELETE /v1/keys?prefix=source"},
	"POST /v1/batch":               {send: `POST /v1/batch [<{"op":"put","key":"key#","value":"v"}>]`},
	"POST /v1/batch, reads":        {setup: largeKeys, send: `POST /v1/batch [{"op":"get","key":"source1"},{"op":"get","key":"source2"}]`},
	"POST /v1/txn":                 {setup: sharedString, send: `POST /v1/txn {"then":[{"op":"get","key":"source"},{"op":"put","key":"$key","value":"$value"}]}`},
	"POST /v1/command":             {setup: sharedList, send: `POST /v1/command ["LRANGE","source",0,-1]`},
	"POST /v1/command, arguments":  {send: `POST /v1/command ["RPUSH","$key",<"element#">]`},
	"POST /v1/bulk":                {send: "POST /v1/bulk {\"key\":\"$key\",\"value\":\"$value\"}\n"},
	"POST /v1/txn, many keys":      {send: `POST /v1/txn {"then":[<{"op":"get","key":"key#"}>]}`},
	"POST /v1/txn, a range":        {setup: largeKeys, send: `POST /v1/txn {"then":[{"op":"list","prefix":"source","limit":2,"values":true}]}`},
	"GET /v1/keys, count":          {setup: manyKeys, send: "GET /v1/keys?count=true"},
	"POST /v1/bulk, many keys":     {send: "POST /v1/bulk <{\"key\":\"key#\",\"value\":\"v\"}\n>"},
	"GET /v1/export":               {setup: largeKeys, send: "GET /v1/export"},
	"GET /v1/watch":                {listen: "GET /v1/watch?key=watched$round", send: "SET watched$round $value"},
	"GET /get/{key}":               {setup: sharedString, send: "GET /get/source"},
	"POST /batch":                  {send: `POST /batch {<"key#":"value">}`},
	"POST /put":                    {send: `POST /put {"$key":"$value"}`},
	"GET /snapshot":                {setup: largeKeys, send: "GET /snapshot"},
}

// coveredBy lists, for a name in largeRequests, the others that use memory in the same way.
var coveredBy = map[string]string{
	"set":      "setnx, setex, psetex",
	"get":      "getrange, substr",
	"getset":   "getex, getdel",
	"append":   "expire, pexpire, expireat, pexpireat, persist, delifeq, incr, decr, incrby, decrby, incrbyfloat",
	"setrange": "setbit, bitfield",
	"strlen": `getbit, bitcount, bitpos, bitfield_ro, type, ttl, pttl, expiretime, pexpiretime, memory|usage,
		object|encoding, object|refcount, object|idletime, object|freq`,
	"exists":  "touch",
	"del":     "unlink",
	"rename":  "renamenx, move",
	"restore": "restore-asking",
	"pfadd":   "pfcount, pfmerge",

	"rpush":  "lpush, lpushx, rpushx, linsert, lset",
	"lrange": "lpos",
	"lpop": `rpop, lmpop, lrem, ltrim, spop, zpopmin, zpopmax, zmpop, zremrangebyrank, zremrangebyscore, zremrangebylex,
		xtrim`,
	"blpop": "brpop, blmove, brpoplpush, blmpop, bzpopmin, bzpopmax, bzmpop, lmove, rpoplpush, smove",
	"sort":  "sort_ro",
	"hset":  "hmset, hsetnx, hsetex, hdel, hincrby, hincrbyfloat, sadd, srem",
	"hget": `hexists, hstrlen, hlen, llen, lindex, scard, sismember, zcard, zscore, zrank, zrevrank, zcount, zlexcount,
		geodist, xlen`,
	"hmget":       "smismember, zmscore, geopos, geohash, httl, hpttl, hexpiretime, hpexpiretime",
	"hgetall":     "hkeys, hvals, smembers",
	"hscan":       "sscan, zscan",
	"hexpire":     "hpexpire, hexpireat, hpexpireat, hpersist, hgetex, hgetdel",
	"srandmember": "hrandfield, zrandmember",
	"sunion":      "sinter, sdiff, sintercard, zunion, zinter, zdiff, zintercard",
	"zadd":        "zincrby, zrem, geoadd",
	"zrange":      "zrevrange, zrangebyscore, zrevrangebyscore, zrangebylex, zrevrangebylex",
	"zunionstore": "zinterstore, zdiffstore, sunionstore, sinterstore, sdiffstore, zrangestore, geosearchstore",
	"geosearch":   "georadius, georadius_ro, georadiusbymember, georadiusbymember_ro",
	"xadd":        "xdel, xsetid, xack, xgroup|create, xgroup|setid, xgroup|destroy, xgroup|createconsumer, xgroup|delconsumer",
	"xrange":      "xrevrange, xread, xpending, xinfo|stream, xinfo|groups, xinfo|consumers",
	"xreadgroup":  "xclaim, xautoclaim",

	"exec":          "multi",
	"eval":          "eval_ro, evalsha, evalsha_ro, script|load, script|show",
	"keys":          "randomkey, dbsize",
	"echo":          "ping, auth, hello, client|setname, client|setinfo",
	"publish":       "spublish",
	"subscribe":     "psubscribe, ssubscribe, client|tracking",
	"pubsub|numsub": "pubsub|shardnumsub, pubsub|channels, pubsub|shardchannels, unsubscribe, punsubscribe, sunsubscribe, script|exists",
	"command|info":  "command|docs, command|getkeys",

	"DELETE /v1/keys":    "flushdb, flushall",
	"PATCH /v1/kv/{key}": "DELETE /v1/kv/{key}, DELETE /delete/{key}",
	"POST /v1/command":   "POST /v1/command/check",
	"POST /v1/bulk":      "POST /v1/bulk/check",
}

// neverLarge lists the others by the reason why they cannot be large. So does the HELP of each command.
var neverLarge = map[string]string{
	"it changes or reports a few fields of its connection": `discard, unwatch, quit, reset, select, client|id, client|getname,
		client|info, client|no-evict, client|no-touch, client|reply, client|caching, client|trackinginfo, client|getredir,
		acl|whoami, GET /v1/whoami`,
	"its reply is a number or a status": `time, wait, role, config|set, config|resetstat, slowlog|len, slowlog|reset, latency|reset,
		command|count, pubsub|numpat, client|kill, client|unblock, script|flush, script|kill, module|list, sentinel|myid,
		function|list, function|flush, cluster|info, cluster|myid, cluster|keyslot, asking, readonly, readwrite,
		sentinel|ckquorum, sentinel|failover, GET /livez, GET /readyz, GET /startupz, GET /ping, POST /v1/cluster/leave,
		POST /v1/cluster/recover, POST /v1/cluster/forget/{name}, POST /v1/cluster/replicas/{n}, POST /v1/cluster/layout/{name}`,
	"its reply comes from a table of a fixed size": `info, config|get, command|list, slowlog|get, latency|latest, latency|history,
		latency|doctor, latency|histogram, GET /metrics, GET /v1/top, GET /v1/slowlog, GET /v1/ring, GET /, GET /console/{file},
		GET /v1/openapi.yaml, GET /v1/imports, POST /v1/imports, GET /debug/pprof/`,
	"its reply has a few fields for each member": `sentinel|get-master-addr-by-name, sentinel|master, sentinel|masters,
		sentinel|get-primary-addr-by-name, sentinel|primary, sentinel|primaries,
		sentinel|replicas, sentinel|slaves, sentinel|sentinels, POST /v1/cluster/cancel, GET /v1/cluster, GET /v1/cluster/replicas/{n},
		GET /v1/cluster/layout/{name}, GET /v1/cluster/plan`,
	"its reply has one line for each connection, and those are limited": "client|list",
	"its reply holds no values, and must not wait for memory":           "GET /debug/pprof/{profile}",
	"its reply has a few fields for each master":                        "cluster|slots, cluster|shards, cluster|nodes",
}
