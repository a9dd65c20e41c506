package rediskv

// Redis runs each of these Lua scripts atomically. A full server rejects a script that writes, unless it has
// the allow-oom flag. Scripts with that flag must not store clients' values.
//
// Versions are compared as a series of integers of up to six bytes, because Lua's string comparison depends
// on the server's locale, and its numbers have only 53 bits of precision.

// fence is the prologue of the scripts that write entries or metadata. It stops them from writing to a
// namespace that was flushed, or that another process has taken over. The last of KEYS is the guard key, and
// ARGV[1] is its required value. If ARGV[1] is empty, the key only has to exist.
const fence = `
local guard = redis.call('GET', KEYS[#KEYS])
if not guard or ARGV[1] ~= '' and guard ~= ARGV[1] then
  return redis.error_reply('LEASE of the namespace is not held')
end
local last = #KEYS - 1
`

// shared defines the Lua helpers with which the scripts that write entries keep a group's counters and expiry
// index up to date.
const shared = `
local call, unpack = redis.call, struct.unpack
local counts, expiry, seconds, pages = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local entries, keys, bytes = 0, 0, 0 -- changes to the counters, which done stores

-- parse returns whether an encoded entry is a tombstone, its expiry or 0, and the length of its value.
-- It returns nothing if the entry is corrupt. See kv.ParseEntry.
local function parse(e)
  local flags, b = e:byte(17, 18)
  if not b or flags % 128 > 1 then return end
  local at, expires = 18, 0
  if flags % 2 == 1 then
    if #e < 26 then return end
    local hi, lo = unpack('>i4I4', e, 18)
    expires = hi * 4294967296 + lo
    at = 26
    b = e:byte(at)
  end
  local typeLength, scale = b % 128, 128
  while b >= 128 do
    at = at + 1
    b = e:byte(at)
    if not b or scale > 2 ^ 63 then return end
    typeLength = typeLength + b % 128 * scale
    scale = scale * 128
  end
  local size = #e - at - typeLength
  if size < 0 then return end
  return flags >= 128, expires, size
end

local function add(hash, field, n)
  if call('HINCRBY', hash, field, n) == 0 then
    call('HDEL', hash, field)
  end
end

-- count adds an entry to the statistics if sign is 1, and subtracts it if sign is -1.
-- The other arguments are the results of parse.
local function count(key, sign, deleted, expires, size)
  if deleted or not size then
    return
  end
  size = sign * (#key + size)
  if expires == 0 then
    keys, bytes = keys + sign, bytes + size
    return
  end
  local second = math.ceil(expires / 1000)
  add(seconds, second, size)
  add(seconds, 'm' .. math.floor(second / 32), size)
  add(pages, math.floor(second / 1024), size)
  if sign == 1 then
    call('ZADD', expiry, expires, key)
  else
    call('ZREM', expiry, key)
  end
end

local function done()
  if entries ~= 0 then call('HINCRBY', counts, 'entries', entries) end
  if keys ~= 0 then call('HINCRBY', counts, 'keys', keys) end
  if bytes ~= 0 then call('HINCRBY', counts, 'bytes', bytes) end
end
`

// applyBody stores each entry that supersedes the stored one. KEYS are the group's statistics keys, each
// entry's partition, and the guard. ARGV is the guard's value, then 1 if values may be stored or 0 for
// tombstones only, and then each key followed by its encoded entry.
//
// The reply has one element per entry:
//
//   - the old version and flags (17 bytes), if the entry replaced another;
//   - an empty string, if the entry was stored and the key had no readable entry before;
//   - the stored version alone (16 bytes), if the stored entry was kept;
//   - nil, if the entry was rejected because the server is full.
const applyBody = `
local function supersedes(e, old)
  local a1, b1 = unpack('>I6', e), unpack('>I6', old)
  if a1 ~= b1 then return a1 > b1 end
  local _, a2, a3, a4 = unpack('>I6I6I4B', e)
  local _, b2, b3, b4 = unpack('>I6I6I4B', old)
  if a2 ~= b2 then return a2 > b2 end
  if a3 ~= b3 then return a3 > b3 end
  return a4 < 128 and b4 >= 128
end

local room, was = ARGV[2] == '1', {}
for i = 5, last do
  local key, e = ARGV[2 * i - 7], ARGV[2 * i - 6]
  local old = call('HGET', KEYS[i], key)
  local deleted, expires, size
  if old then deleted, expires, size = parse(old) end
  local readable = size ~= nil
  if readable and not supersedes(e, old) then
    was[i - 4] = old:sub(1, 16)
  elseif not room and e:byte(17) < 128 then
    was[i - 4] = false
  else
    call('HSET', KEYS[i], key, e)
    if old then count(key, -1, deleted, expires, size) else entries = entries + 1 end
    count(key, 1, parse(e))
    was[i - 4] = readable and old:sub(1, 17) or ''
  end
end
done()
return was
`

// purgeBody removes entries that have exactly the given versions. KEYS are the group's statistics keys, each
// key's partition, and the guard. ARGV is the guard's value, and then each key followed by its version. For
// each key, it returns 1 if the entry was removed, and 0 otherwise.
const purgeBody = `
local purged = {}
for i = 5, last do
  local key = ARGV[2 * i - 8]
  local old = call('HGET', KEYS[i], key)
  purged[i - 4] = 0
  if old and #old >= 17 and old:sub(1, 16) == ARGV[2 * i - 7] then
    call('HDEL', KEYS[i], key)
    count(key, -1, parse(old))
    entries = entries - 1
    purged[i - 4] = 1
  end
end
done()
return purged
`

// sweepBody replaces expired entries with tombstones of the same version and expiry. KEYS are the group's
// statistics keys, each key's partition, and the guard. ARGV is the guard's value, the time in Unix
// milliseconds, and then the keys. It returns the number of entries replaced.
const sweepBody = `
local now, swept = tonumber(ARGV[2]), 0
for i = 5, last do
  local key = ARGV[i - 2]
  local old = call('HGET', KEYS[i], key)
  local deleted, expires, size
  if old then deleted, expires, size = parse(old) end
  if not size or deleted or expires == 0 then
    call('ZREM', expiry, key)
  elseif expires <= now then
    call('HSET', KEYS[i], key,
      old:sub(1, 16) .. string.char(old:byte(17) + 128) .. old:sub(18, 25) .. '\0')
    count(key, -1, deleted, expires, size)
    swept = swept + 1
  end
end
done()
return swept
`

// statsBody returns a group's number of entries, its number of live keys, and their size in bytes. KEYS are
// the group's statistics keys, and ARGV[1] is the time in Unix seconds.
const statsBody = `
local counts, expiry, seconds, pages = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local now = tonumber(ARGV[1])
local sum = redis.call('HMGET', counts, 'entries', 'keys', 'bytes')
local entries, keys, bytes = tonumber(sum[1] or 0), tonumber(sum[2] or 0), tonumber(sum[3] or 0)
local expiring = redis.call('ZCARD', expiry)
if expiring > 0 then
  keys = keys + expiring - redis.call('ZCOUNT', expiry, '-inf', now * 1000)
  -- Sizes are summed by expiry at three levels: seconds, "minutes" of 32 seconds, and pages of 32 minutes.
  -- Add the later seconds of this minute, the later minutes of this page, and all later pages.
  local minute, page, rest = math.floor(now / 32), math.floor(now / 1024), {}
  for second = now + 1, minute * 32 + 31 do rest[#rest + 1] = second end
  for later = minute + 1, page * 32 + 31 do rest[#rest + 1] = 'm' .. later end
  if #rest > 0 then
    for _, n in ipairs(redis.call('HMGET', seconds, unpack(rest))) do
      bytes = bytes + tonumber(n or 0)
    end
  end
  local all = redis.call('HGETALL', pages)
  for i = 1, #all, 2 do
    if tonumber(all[i]) > page then bytes = bytes + tonumber(all[i + 1]) end
  end
end
return {entries, keys, bytes}
`

// leaseBody acquires or renews the lease. KEYS are lease, format, beat and until (see doc.go). ARGV is the
// holder's name, the lease's duration in milliseconds, the last known renewal counter (the beat), and the
// format record for a new namespace. An empty format means that the namespace must already exist.
//
// ARGV[5] is 1 if the server evicts nothing, and then the lease has a TTL. Otherwise it has none, because
// volatile-* policies evict keys with a TTL, and it expires at the server time stored in until.
//
// If another process holds the lease, the reply is {its name, milliseconds left, ""}. Otherwise it is {"",
// new beat, existing format record}. A beat of 0 means that the namespace was deleted or rolled back, and the
// lease is then released.
const leaseBody = `
local holder = redis.call('GET', KEYS[1])
local format, beat = redis.call('GET', KEYS[2]), tonumber(redis.call('GET', KEYS[3]) or 0)
local function now()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end
if holder and holder ~= ARGV[1] then
  local left = redis.call('PTTL', KEYS[1])
  local lapses = left < 0 and redis.call('GET', KEYS[4])
  if lapses then left = lapses - now() end
  if not lapses or left > 0 then
    return {holder, left, ''}
  end
end
if beat < tonumber(ARGV[3]) or not format and ARGV[4] == '' then
  redis.call('DEL', KEYS[1])
  return {'', 0, format or ''}
end
if ARGV[5] == '1' then
  redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
else
  redis.call('SET', KEYS[4], now() + ARGV[2])
  redis.call('SET', KEYS[1], ARGV[1])
end
if not format then
  redis.call('SET', KEYS[2], ARGV[4])
end
return {'', redis.call('INCR', KEYS[3]), format or ''}
`

// releaseBody deletes the lease, KEYS[1], if its holder is ARGV[1].
const releaseBody = `
if redis.call('GET', KEYS[1]) == ARGV[1] then
  redis.call('DEL', KEYS[1])
end
return 0
`

// dropBody deletes the lease and the metadata, unless another process holds the lease. KEYS are lease and
// meta, and ARGV[1] is the caller's holder name.
const dropBody = `
local holder = redis.call('GET', KEYS[1])
if not holder or holder == ARGV[1] then
  redis.call('DEL', KEYS[1], KEYS[2])
end
return 0
`

// markBody increments a group's renewal counter, KEYS[1], and returns the new value. If the counter is below
// ARGV[1], it writes nothing and returns 0.
const markBody = `
local mark = redis.call('GET', KEYS[1]) or '0'
if tonumber(mark) < tonumber(ARGV[1]) then
  return 0
end
return redis.call('INCR', KEYS[1])
`

// saveBody saves metadata.
const saveBody = `
redis.call('HSET', KEYS[1], ARGV[2], ARGV[3])
return 0
`

const (
	headPlain    = "#!lua\n"
	headFull     = "#!lua flags=allow-oom\n" // allows writes to a full server
	headReadOnly = "#!lua flags=no-writes\n"
)

// scripts holds the assembled Lua scripts.
type scripts struct {
	apply, applyFull, purge, sweep, stats, lease, release, drop, mark, save *script
}

func newScripts() scripts {
	return scripts{
		apply:     newScript(headPlain + fence + shared + applyBody),
		applyFull: newScript(headFull + fence + shared + applyBody),
		purge:     newScript(headFull + fence + shared + purgeBody),
		sweep:     newScript(headFull + fence + shared + sweepBody),
		stats:     newScript(headReadOnly + statsBody),
		lease:     newScript(headFull + leaseBody),
		release:   newScript(headFull + releaseBody),
		drop:      newScript(headFull + dropBody),
		mark:      newScript(headFull + markBody),
		save:      newScript(headFull + fence + saveBody),
	}
}
