-- Returns a node's replication state, its clock and all its keys, as of one instant.
--
-- A script sees a frozen clock, and KEYS omits expired keys without deleting them. Reading the
-- listed keys therefore expires none. ARGV[1] is the command that returns a key's expiry.
local MAX_KEYS, LONG = 10000, 64

-- Replaces long strings by their start, their length and a hash of both ends.
local function shorten(value)
  if type(value) == 'table' then
    for index = 1, #value do
      local item = value[index]
      if type(item) == 'table' or type(item) == 'string' and #item > LONG then
        value[index] = shorten(item)
      end
    end
  elseif type(value) == 'string' and #value > LONG then
    local ends = #value > 4096 and value:sub(1, 2048) .. value:sub(-2048) or value
    return value:sub(1, 12) .. '...(' .. #value .. ' bytes, ' .. redis.sha1hex(ends):sub(1, 8) .. ')'
  end
  return value
end

local function read(kind, key)
  if kind == 'string' then
    local value = redis.call('GETRANGE', key, 0, 65535)
    -- PFCOUNT caches its result in the header, even on a replica.
    return value:sub(1, 4) == 'HYLL' and value:sub(1, 8) .. value:sub(17) or value
  elseif kind == 'list' then
    return redis.call('LRANGE', key, 0, -1)
  elseif kind == 'set' then
    return redis.call('SMEMBERS', key)
  elseif kind == 'zset' then
    return redis.call('ZRANGE', key, 0, -1, 'WITHSCORES')
  elseif kind == 'stream' then
    return redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)
  elseif kind == 'hash' then
    local fields, expiries = redis.call('HGETALL', key), {}
    if ARGV[2] == 'fields' then
      for index = 1, #fields, 2 do
        expiries[#expiries + 1] = redis.call('HPEXPIRETIME', key, 'FIELDS', 1, fields[index])[1]
      end
    end
    return {fields, expiries, redis.call('HLEN', key)}
  end
  return ''
end

-- INFO omits a database that it counts as empty, which may be wrong.
local keyspace = redis.call('INFO', 'keyspace')
if not keyspace:find('db0:') then
  keyspace = keyspace .. 'db0:keys=0,expires=0'
end

local databases = {}
for number, size, expiring in keyspace:gmatch('db(%d+):keys=(%d+),expires=(%d+)') do
  if tonumber(size) > MAX_KEYS then
    return false
  end
  redis.call('SELECT', number)
  local keys = redis.call('KEYS', '*')
  for index, key in ipairs(keys) do
    -- A cluster node lists the keys of a slot that it does not serve, but refuses to read them.
    local kind = redis.pcall('TYPE', key).ok
    keys[index] = kind and {key, kind, redis.call(ARGV[1], key), shorten(read(kind, key))} or {key}
  end
  databases[#databases + 1] = {tonumber(number), redis.call('DBSIZE'), keys, tonumber(expiring)}
end
local time = redis.call('TIME')
return {redis.call('INFO', 'replication'), time[1] * 1000 + math.ceil(time[2] / 1000), databases}
