// The Lua scripts behind the collection table. They abbreviate large elements on the server, and make each
// edit an atomic compare-and-set. Elements are compared by their SHA-1.

/**
 * Reads one batch of a collection.
 * ARGV: kind, cursor, count, search, skip, limit, digest, group.
 * Returns {total, rows, next cursor or nil, items of that cursor to skip, count in effect}. A row is {its own cursor
 * or nil, digests of its neighbors, number of strings, cells}, and a cell is {first bytes, size, digest}. The row of a
 * hash field with a TTL also has its expiry time and the time left, in milliseconds. With a digest, the script
 * returns that string whole instead, or nil.
 */
export const read = `
local key, kind, cursor, count, search = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]
local skip, limit, wanted, group = tonumber(ARGV[5]), tonumber(ARGV[6]), ARGV[7], ARGV[8]
local call, digest, items, after = redis.call, redis.sha1hex, {}, false
local total = kind == 'pending' and call('XPENDING', key, group)[1] or
  call(({hash = 'HLEN', list = 'LLEN', set = 'SCARD', zset = 'ZCARD', stream = 'XLEN'})[kind], key)
if kind ~= 'pending' and total > 0 then -- about 4 MB at a time, so that other clients hardly wait
  count = math.max(1, math.min(count, math.floor(4e6 * total / call('MEMORY', 'USAGE', key))))
end

local function add(at, texts, previous, following)
  for _, text in ipairs(texts) do
    if string.find(text, search, 1, true) then
      items[#items + 1] = {at = at, texts = texts, previous = previous, following = following}
      return
    end
  end
end

if kind == 'stream' or kind == 'pending' then
  local found = kind == 'stream' and call('XREVRANGE', key, cursor, '-', 'COUNT', count + 1) or call('XPENDING', key, group, cursor, '+', count + 1)
  for i = 1, math.min(count, #found) do
    local entry = found[i]
    add(entry[1], kind == 'stream' and entry[2] or {entry[2], tostring(entry[3]), tostring(entry[4])})
  end
  after = #found > count and found[#found][1]
elseif kind == 'list' or kind == 'zset' and search == '' then
  local first = tonumber(cursor)
  if first < 0 then first = math.max(0, total + first) end
  local last = math.min(first + count, total) - 1
  if kind == 'list' then
    local from = math.max(0, first - 1)
    local found = call('LRANGE', key, from, last + 1)
    for i = first, last do add(i, {found[i - from + 1]}, found[i - from], found[i - from + 2]) end
  else
    local found = call('ZRANGE', key, first, last, 'WITHSCORES')
    for i = 1, #found, 2 do add(first + (i - 1) / 2, {found[i], found[i + 1]}) end
  end
  after = last + 1 < total and last + 1
else
  local pattern = string.find(search, '[*?[]') and search or '*' .. string.gsub(search, '\\\\', '%0%0') .. '*'
  local page = call(string.sub(kind, 1, 1) .. 'scan', key, cursor, 'MATCH', pattern, 'COUNT', count)
  local width = kind == 'set' and 1 or 2
  for i = 1, #page[2], width do items[#items + 1] = {at = false, texts = {unpack(page[2], i, i + width - 1)}} end
  after = page[1] ~= '0' and page[1]
end

if wanted ~= '' then
  for _, item in ipairs(items) do
    for _, text in ipairs(item.texts) do
      if digest(text) == wanted then return text end
    end
  end
  return false
end

local expiries = {}
if kind == 'hash' and #items > skip then
  local names = {}
  for i = skip + 1, math.min(#items, skip + limit) do names[#names + 1] = items[i].texts[1] end
  expiries = redis.pcall('HPEXPIRETIME', key, 'FIELDS', #names, unpack(names)) -- fails if the cluster has no field TTLs yet
end

local rows = {}
for i = skip + 1, #items do
  local item, cells = items[i], {}
  if #rows == limit then return {total, rows, item.at or cursor, item.at and 0 or i - 1, count} end
  for j = 1, math.min(#item.texts, 200) do
    local text, cut = item.texts[j], 4096
    while cut > 4093 and math.floor((string.byte(text, cut + 1) or 0) / 64) == 2 do cut = cut - 1 end -- keeps UTF-8 valid
    cells[j] = {string.sub(text, 1, cut), #text, digest(text)}
  end
  local neighbors = (item.previous and digest(item.previous) or '') .. '/' .. (item.following and digest(item.following) or '')
  local row, expiry = {item.at, neighbors, #item.texts, cells}, expiries[i - skip] or -1
  if expiry > 0 then
    local now = call('TIME')
    row[5] = expiry
    row[6] = expiry - now[1] * 1000 - math.floor(now[2] / 1000)
  end
  rows[#rows + 1] = row
end
return {total, rows, after, 0, count}`;

/**
 * Adds one element. ARGV: kind, "new" if the key must not exist, its TTL in milliseconds or "", the element's strings.
 * Those of a hash end with the field's TTL in milliseconds or "". Returns "ok", "key exists" or "element exists".
 */
export const add = `
local key, kind, call = KEYS[1], ARGV[1], redis.call
if ARGV[2] == 'new' and call('EXISTS', key) == 1 then return 'key exists' end
local added
if kind == 'hash' and ARGV[6] ~= '' then added = call('HSETEX', key, 'FNX', 'PX', ARGV[6], 'FIELDS', 1, ARGV[4], ARGV[5])
elseif kind == 'hash' then added = call('HSETNX', key, ARGV[4], ARGV[5])
elseif kind == 'set' then added = call('SADD', key, ARGV[4])
elseif kind == 'zset' then added = call('ZADD', key, 'NX', ARGV[5], ARGV[4])
elseif kind == 'list' then added = call(ARGV[5] == 'head' and 'LPUSH' or 'RPUSH', key, ARGV[4])
else added = call('XADD', key, unpack(ARGV, 4)) end
if ARGV[3] ~= '' then call('PEXPIRE', key, ARGV[3]) end
return added == 0 and 'element exists' or 'ok'`;

/**
 * Replaces or removes one element, if it is still as it was read.
 * ARGV: kind, field or member or index, digest of the last cell, digests of the neighbors, length of the list,
 * and the element's new strings unless it is removed. Returns "ok", "changed" or "element exists".
 *
 * A hash field keeps its TTL, unless its new value is followed by the expiry time that was read (or -1) and the new TTL
 * in milliseconds (or "").
 *
 * A list element has no identity. It must have the same contents and neighbors at the same distance from
 * the head or from the tail. If the length has changed and an equal element could be meant, the edit is refused.
 */
export const change = `
local key, kind, name, was, new, score = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[6], ARGV[7]
local call = redis.call
local function digest(text) return text and redis.sha1hex(text) or '' end

if kind == 'list' then
  local total = call('LLEN', key)
  local function at(i) return digest(i >= 0 and call('LINDEX', key, i)) end
  local index, shift = tonumber(name), total - tonumber(ARGV[5])
  if shift ~= 0 then
    local moved = at(index + shift) == was
    if moved and at(index) == was or string.find(ARGV[4], was, 1, true) then return 'changed' end
    if moved then index = index + shift end
  end
  if at(index) ~= was or at(index - 1) .. '/' .. at(index + 1) ~= ARGV[4] then return 'changed' end
  local marker = 'removed ' .. digest(was .. table.concat(call('TIME')))
  call('LSET', key, index, new or marker)
  if not new then call('LREM', key, index < total / 2 and 1 or -1, marker) end
elseif kind == 'hash' then
  if digest(call('HGET', key, name)) ~= was then return 'changed' end
  local expiry, ttl = tonumber(ARGV[7]), ARGV[8]
  if ttl and call('HPEXPIRETIME', key, 'FIELDS', 1, name)[1] ~= expiry then return 'changed' end
  if not new then call('HDEL', key, name)
  elseif ttl == '' then call('HSET', key, name, new) -- removes the TTL
  elseif ttl then call('HSETEX', key, 'PX', ttl, 'FIELDS', 1, name, new)
  elseif type(redis.pcall('HSETEX', key, 'KEEPTTL', 'FIELDS', 1, name, new)) == 'table' then
    call('HSET', key, name, new) -- the cluster has no field TTLs yet
  end
elseif kind == 'set' then
  if call('SISMEMBER', key, name) == 0 then return 'changed' end
  if new == name then return 'ok' end
  if new and call('SADD', key, new) == 0 then return 'element exists' end
  call('SREM', key, name) -- last, so that the key keeps its TTL
else
  if digest(call('ZSCORE', key, name)) ~= was then return 'changed' end
  if new and new ~= name and call('ZSCORE', key, new) then return 'element exists' end
  if new then call('ZADD', key, score, new) end
  if new ~= name then call('ZREM', key, name) end
end
return 'ok'`;
