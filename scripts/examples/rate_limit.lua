-- Refuses messages of a client beyond a number per minute. The counters are in
-- kv, which all Lua states share; a client's counter is deleted with the client.

compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

local per_minute = 100

kv.ensure_table({name = "rate_limit", type = "set"})

local function key(m)
  return json.encode({m.mountpoint, m.client_id})
end

local function this_minute()
  return math.floor(os.time() / 60)
end

local function check(m)
  local k = key(m)
  local sent = kv.lookup("rate_limit", k)[1] or 0
  if sent >= per_minute and kv.lookup("rate_limit", k .. " minute")[1] == this_minute() then
    return false
  end
end

-- on_publish runs after authorization, so refused messages and wills use up nobody's quota.
local function count(m)
  local minute, k = this_minute(), key(m)
  if kv.lookup("rate_limit", k .. " minute")[1] ~= minute then
    kv.insert("rate_limit", {[k .. " minute"] = minute, [k] = 0})
  end
  kv.incr("rate_limit", k)
end

local function forget(m)
  if m.stale then
    return -- the counter is that of a later connection
  end
  kv.delete("rate_limit", key(m))
  kv.delete("rate_limit", key(m) .. " minute")
end

hooks = {
  auth_on_publish = check, on_publish = count,
  on_client_offline = forget, on_client_gone = forget,
}
