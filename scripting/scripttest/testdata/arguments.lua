-- Logs all arguments of each hook as an event has them.
local function shown(v)
  if type(v) == "string" and not utf8.len(v) then
    return { base64 = crypto.base64_encode(v) }
  elseif type(v) == "table" then
    local copy = {}
    for k, x in pairs(v) do copy[k] = shown(x) end
    return copy
  end
  return v
end
hooks = {}
for _, name in ipairs { "on_auth", "auth_on_register", "on_register", "auth_on_publish", "on_publish", "auth_on_subscribe", "on_subscribe",
  "on_unsubscribe", "on_deliver", "on_sink", "on_message_acked", "on_offline_message", "on_client_wakeup", "on_client_offline", "on_client_gone", "on_session_expired" } do
  hooks[name] = function(m)
    if m.password then m.password = obf.decrypt(m.password) end
    log.info(json.encode(shown(m)))
  end
  hooks[name .. "_m5"] = hooks[name]
end
