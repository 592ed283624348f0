/**
 * The Lua that runs before any script. It replaces the globals with those of Redis, and leaves two
 * functions in the registry: `dump` and `run`. Both take a compiled script.
 */
import { REDIS_VERSION } from '../../core/datatypes/commands/spec.ts';
import { DEPTH_MAX } from './values.ts';

const VERSION_NUMBER = REDIS_VERSION.split('.').reduce((sum, part) => 256 * sum + Number(part), 0);

export const PRELUDE = String.raw`
local registry, getinfo, execute = debug.getregistry(), debug.getinfo, os.execute
local error, next, pcall, rawget, select, type = error, next, pcall, rawget, select, type
local loadstring, setmetatable, tonumber, tostring = loadstring, setmetatable, tonumber, tostring
local unpack, xpcall, concat, randomseed = unpack, xpcall, table.concat, math.randomseed
local find, format, gmatch, gsub = string.find, string.format, string.gmatch, string.gsub
local null = newproxy()

-- Appends a value to the n parts of out, as values.ts reads it. Returns the new n.
local function encode(value, out, n, depth)
  local kind = type(value)
  if kind == 'string' then
    out[n + 1], out[n + 2] = format('s%d;', #value), value
    return n + 2
  elseif kind == 'number' then
    local isSmall = value % 1 == 0 and value > 0 and value < 2 ^ 31
    out[n + 1] = format(isSmall and 'd%d;' or 'd%.17g;', value)
  elseif kind == 'table' then
    if depth == ${DEPTH_MAX} then error('tables are nested more than ${DEPTH_MAX} deep', 0) end
    n = n + 1
    out[n] = '{'
    for key, item in next, value do
      n = encode(item, out, encode(key, out, n, depth + 1), depth + 1)
    end
    out[n + 1] = '}'
  elseif kind == 'boolean' then out[n + 1] = value and 't' or 'f'
  elseif value == nil then out[n + 1] = 'n'
  elseif value == null then out[n + 1] = 'z'
  else out[n + 1] = 'o' .. kind .. ';' end
  return n + 1
end

-- Calls a function outside Lua, by name. Its error is raised at the caller of the caller.
local function host(...)
  local args, out, n = { ... }, {}, 0
  for at = 1, select('#', ...) do n = encode(args[at], out, n, 0) end
  out[n + 1] = '}'
  execute(concat(out))
  local answer = registry.answer
  if type(answer) == 'string' then error(answer, 3) end
  local value, failure = answer(null)
  if failure then error(failure, 3) end
  return value
end

local function badArgument(at, name, wanted, value)
  local text = "bad argument #%d to '%s' (%s expected, got %s)"
  error(format(text, at, name, wanted, value == nil and 'no value' or type(value)), 3)
end

local function command(...)
  local words, count = { ... }, select('#', ...)
  if count == 0 then
    return { err = 'ERR Please specify at least one argument for this redis lib call' }
  end
  for at = 1, count do
    local kind = type(words[at])
    if kind ~= 'string' and kind ~= 'number' then
      return { err = 'ERR Lua redis lib command arguments must be strings or integers' }
    end
  end
  return (host('call', unpack(words)))
end

local function nothing() end
local BAD_REPLY = 'ERR wrong number or type of arguments'

local redis = {
  pcall = command,
  call = function(...)
    local reply = command(...)
    if type(reply) == 'table' and reply.err then error(reply) end
    return reply
  end,
  error_reply = function(text)
    if type(text) ~= 'string' then return { err = BAD_REPLY } end
    text = gsub(text, '^%-', '')
    return { err = find(text, ' ') and text or 'ERR ' .. text }
  end,
  status_reply = function(text)
    return type(text) == 'string' and { ok = text } or { err = BAD_REPLY }
  end,
  sha1hex = function(...)
    if select('#', ...) ~= 1 then error({ err = 'ERR wrong number of arguments' }) end
    local kind = type(...)
    return (host('sha1hex', (kind == 'string' or kind == 'number') and ... .. '' or ''))
  end,
  setresp = function(version)
    if version ~= 2 then error({ err = 'ERR scripts get their replies as in RESP2 only' }) end
  end,
  replicate_commands = function() return true end,
  set_repl = nothing,
  log = nothing,
  REDIS_VERSION = '${REDIS_VERSION}', REDIS_VERSION_NUM = ${VERSION_NUMBER},
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
}

local cjson = {
  null = null,
  encode = function(value) return (host('encode', value)) end,
  decode = function(text)
    if type(text) == 'number' then return text end
    if type(text) ~= 'string' then badArgument(1, 'decode', 'string', text) end
    return (host('decode', text))
  end,
}

local bit = {}
for name, least in next, {
  tobit = 1, tohex = 1, bnot = 1, bswap = 1, band = 1, bor = 1, bxor = 1,
  lshift = 2, rshift = 2, arshift = 2, rol = 2, ror = 2,
} do
  bit[name] = function(...)
    local args, count = { ... }, select('#', ...)
    for at = 1, count > least and count or least do
      args[at] = tonumber(args[at]) or badArgument(at, name, 'number', args[at])
    end
    return (host(name, unpack(args)))
  end
end

-- The next three mend what C does with 32 bits here, and with 64 in Redis.
function string.format(text, ...)
  local args, at = { ... }, 0
  if type(text) == 'string' then
    text = gsub(text, '%%([-+ #0]*)(%d?%d?)(%.?%d?%d?)(.)', function(flags, width, precision, kind)
      if kind == '%' then return end
      at = at + 1
      local value = find('diuoxX', kind, 1, true) and tonumber(args[at] or false)
      if not value or (value >= 0 and value < 2 ^ 31) then return end
      args[at] = host('format', flags, width, precision, kind, value)
      return '%s'
    end)
  end
  local isOk, result = pcall(format, text, unpack(args, 1, select('#', ...)))
  if not isOk then error(gsub(result, "'%?'", "'format'"), 2) end
  return result
end

local random = math.random
local function wrapped(bound)
  local value = tonumber(bound)
  return value and (value + 2 ^ 31) % 2 ^ 32 - 2 ^ 31 or bound
end
function math.random(...)
  if ... == nil then return random() end
  local first, second = ...
  local isOk, result
  if second == nil then isOk, result = pcall(random, wrapped(first))
  else isOk, result = pcall(random, wrapped(first), wrapped(second)) end
  if not isOk then error(gsub(result, "'%?'", "'random'"), 2) end
  return result
end

local function wideTonumber(text, base)
  local value = tonumber(text, base)
  if not base or base == 10 or value ~= 2 ^ 32 - 1 then return value end
  value = 0
  for digit in gmatch(base == 16 and gsub(text, '0[xX]', '') or text, '%w') do
    value = value * base + tonumber(digit, base)
  end
  return value
end

local function refuseChange() error('Attempt to modify a readonly table', 2) end
-- A read-only table is empty. This has the table that it stands for.
local contents = {}
local function readOnly(shown, content)
  contents[shown] = content
  return setmetatable(shown, { __index = content, __newindex = refuseChange, __metatable = false })
end

local globals = {
  _G = _G,
  tonumber = wideTonumber,
  pairs = function(value)
    if type(value) == 'table' then return next, contents[value] or value, nil end
    error("bad argument #1 to 'pairs' (table expected, got " .. type(value) .. ')', 2)
  end,
  -- The space keeps bytecode from being taken as such.
  loadstring = function(source, name) return loadstring(' ' .. source, name or source) end,
  -- As in Redis, the error of a command is caught as its text.
  pcall = function(...)
    return (function(isOk, ...)
      local text = not isOk and type(...) == 'table' and rawget(..., 'err')
      if type(text) == 'string' then return false, text end
      return isOk, ...
    end)(pcall(...))
  end,
}
for name in gmatch([[_VERSION assert collectgarbage error gcinfo getfenv getmetatable ipairs next
  rawequal rawget rawset select setfenv setmetatable tostring type unpack xpcall]], '%S+') do
  globals[name] = _G[name]
end
for name, library in next, {
  redis = redis, server = redis, cjson = cjson, bit = bit,
  string = string, table = table, math = math, coroutine = coroutine,
} do
  globals[name] = readOnly({}, library)
end

registry.dump = string.dump

-- The text of an error, and the line of the script that was running.
local function located(failure)
  local text = type(failure) == 'table' and rawget(failure, 'err')
  if type(text) ~= 'string' then
    text = 'ERR ' .. (type(failure) == 'table' and 'unknown error' or tostring(failure))
  end
  for level = 2, 12 do
    local frame = getinfo(level, 'Sl')
    if frame and frame.source == '@user_script' then return { text, frame.currentline } end
  end
  return { text }
end

function registry.run(script)
  local input = host('input')
  globals.KEYS, globals.ARGV = input[1], input[2]
  randomseed(input[3])
  local isOk, result = xpcall(script, located)
  if isOk then host('returned', result)
  elseif type(result) == 'table' then host('failed', result[1], result[2])
  else host('failed', 'ERR ' .. tostring(result)) end
  return ''
end

local G, collectgarbage = _G, collectgarbage
for name in next, G do G[name] = nil end
setmetatable(globals, { __index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end })
readOnly(G, globals)
collectgarbage()
`;
