-- Applies a batch of commands at most once. KEYS[1] is the import's state.
-- After the named arguments, each command is its database, its length and its arguments.
local state = KEYS[1]
local previous, token, manifest, guarded = ARGV[1], ARGV[2], ARGV[3], ARGV[4] == 'true'
local horizon, shift, heldEnd = tonumber(ARGV[5]), tonumber(ARGV[6]), tonumber(ARGV[7])
local first = 8

local current, result, safeUntil = unpack(redis.call('HMGET', state, 'token', 'result', 'safe-until'))
if current == token then return result end
if current ~= previous then return cjson.encode({superseded = true}) end
if guarded and tonumber(redis.call('TIME')[1]) >= tonumber(safeUntil) then return cjson.encode({lapsed = true}) end

-- A Lua error does not undo earlier commands, so the token changes first.
redis.call('HSET', state, 'token', token, 'result', cjson.encode({lapsed = true}))

local selected, entries, helpers = '0', {}, {}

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
	if at > shift and at < heldEnd then return redis.pcall('PEXPIREAT', key, string.format('%d', at - shift)) end
end

function helpers.releaseField(key, field)
	local at = redis.pcall('HPEXPIRETIME', key, 'FIELDS', 1, field)[1] or 0
	if at > shift and at < heldEnd then
		return redis.pcall('HPEXPIREAT', key, string.format('%d', at - shift), 'FIELDS', 1, field)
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

redis.call('SELECT', 0)
for i = 1, #entries, 1000 do
	redis.call('RPUSH', manifest, unpack(entries, i, math.min(i + 999, #entries)))
end
outcome.recorded = #entries
result = cjson.encode(outcome)
-- Part of a failed batch was applied, so no checkpoint is valid any more.
if outcome.error then redis.call('HSET', state, 'safe-until', 0) end
-- The last batch of an import deletes the state.
if redis.call('EXISTS', state) == 1 then redis.call('HSET', state, 'result', result) end
return result
