-- Applies a batch of commands at most once. KEYS[1] is the import's state.
-- After the named arguments, each command is its database, its length and its arguments.
local state = KEYS[1]
local previous, token, manifest, guarded = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == 'true'
local horizon, shift, heldEnd = tonumber(ARGV[5]), tonumber(ARGV[6]), tonumber(ARGV[7])
local changesData = ARGV[8] == 'true'
local first = 9
local requestMillis = 10000

local current, result, safeUntil, writtenUntil = unpack(redis.call('HMGET', state, 'token', 'result', 'safe-until', 'written-until'))
if current == token then return result end
if current ~= previous then return cjson.encode({superseded = true}) end
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
safeUntil = tonumber(safeUntil) or 0
if guarded and now >= safeUntil * 1000 then return cjson.encode({lapsed = true}) end

-- Writes get their versions after the script has run, but before the request ends or the next one starts.
if changesData then
	writtenUntil = now + requestMillis
else
	writtenUntil = math.min(now, tonumber(writtenUntil) or now)
end

-- A Lua error does not undo earlier commands, so the token changes first.
redis.call('HSET', state, 'token', token, 'result', cjson.encode({lapsed = true}), 'written-until', string.format('%d', writtenUntil))

local selected, entries, helpers = '0', {}, {}
local stillSafeUntil = safeUntil

function helpers.record(key) entries[#entries + 1] = selected .. ' ' .. key end

function helpers.recordMissing(key)
	if redis.pcall('EXISTS', key) == 0 then helpers.record(key) end
end

function helpers.recordExisting(key)
	if redis.pcall('EXISTS', key) == 1 then helpers.record(key) end
end

function helpers.hold(key)
	local at = redis.call('PEXPIRETIME', key)
	if at > 0 and at < horizon then return redis.pcall('PEXPIREAT', key, string.format('%d', at + shift)) end
end

function helpers.release(key)
	local at = redis.call('PEXPIRETIME', key)
	if at > shift and at < heldEnd then
		stillSafeUntil = math.min(stillSafeUntil, math.floor((at - shift) / 1000))
		return redis.pcall('PEXPIREAT', key, string.format('%d', at - shift))
	end
end

function helpers.releaseField(key, field)
	local at = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, field)[1] or 0
	if at > shift and at < heldEnd then
		stillSafeUntil = 0 -- No sweep would hold it again.
		return redis.pcall('HPEXPIREAT', key, string.format('%d', at - shift), 'FIELDS', 1, field)
	end
end

-- The pairs of members and scores may be from a later time, so only differences in rounding are adopted.
function helpers.adoptScores(key, ...)
	local items = {...}
	for i = 1, #items, 2 do
		local own = tonumber(redis.call('ZSCORE', key, items[i]))
		local exact = tonumber(items[i + 1])
		if own and exact and own ~= exact and math.abs(own - exact) < 1e-7 + own * 1e-12 then
			redis.call('ZADD', key, items[i + 1], items[i])
		end
	end
end

local outcome, index = {}, 0
local argv, count, run, unpack, type = ARGV, #ARGV, redis.pcall, unpack, type
while first <= count do
	local db, last, helper = argv[first], first + 1 + argv[first + 1], helpers[argv[first + 2]]
	if db ~= selected then
		redis.call('SELECT', db)
		selected = db
	end
	local reply
	if helper then
		reply = helper(unpack(argv, first + 3, last))
	else
		reply = run(unpack(argv, first + 2, last))
	end
	if type(reply) == 'table' and reply.err then
		outcome = {failed = index, error = reply.err}
		break
	end
	first, index = last + 1, index + 1
end

-- A recorded key that the batch did not get to create would look as if a client had deleted it.
if outcome.error then
	local recorded = entries
	entries = {}
	for _, entry in ipairs(recorded) do
		local space = string.find(entry, ' ', 1, true)
		selected = string.sub(entry, 1, space - 1)
		redis.call('SELECT', selected)
		helpers.recordExisting(string.sub(entry, space + 1))
	end
end

redis.call('SELECT', 0)
for i = 1, #entries, 1000 do
	redis.call('RPUSH', manifest, unpack(entries, i, math.min(i + 999, #entries)))
end
outcome.recorded = #entries
result = cjson.encode(outcome)
if stillSafeUntil < safeUntil then redis.call('HSET', state, 'safe-until', string.format('%d', stillSafeUntil)) end
-- The last batch of an import deletes the state.
if redis.call('EXISTS', state) == 1 then redis.call('HSET', state, 'result', result) end
return result
