-- Answers by a checksum of all arguments. main.go does the same in WebAssembly.
compatibility = "vernemq" -- a table grants, like AcceptWith

local function sum(s, ...)
  for i = 1, select("#", ...) do
    local v = select(i, ...)
    if v == nil then
      s = (s * 31 + 255) % 65521
    else
      v = tostring(v)
      for j = 1, #v do s = (s * 31 + v:byte(j)) % 65521 end
      s = (s * 31 + 1) % 65521
    end
  end
  return s
end

local function users(s, p)
  for _, u in ipairs(p.p_user_property or {}) do
    for k, v in pairs(u) do s = sum(s, k, v) end
  end
  return s
end

local function client(s, m) return sum(s, m.username, m.mountpoint, m.client_id) end

local function message(m)
  local p = m.properties or {}
  local s = sum(client(1, m), m.qos, m.topic, m.payload, m.retain)
  s = sum(s, p.p_payload_format_indicator, p.p_content_type, p.p_response_topic, p.p_correlation_data)
  return users(sum(s, p.p_message_expiry_interval, p.p_will_delay_interval), p)
end

local function connection(m)
  local p = m.properties or {}
  local s = sum(2, p.p_session_expiry_interval, p.p_authentication_method, p.p_authentication_data, p.p_receive_max)
  s = sum(s, p.p_max_packet_size, p.p_topic_alias_max, p.p_request_response_info, p.p_request_problem_info)
  return users(sum(client(s, m), (p.p_subscription_id or {})[1]), p)
end


local function publish(five)
  return function(m)
    local s = message(m)
    local k = s % 8
    if k == 1 then return true elseif k == 2 then return false
    elseif k == 3 then return {topic = "t/" .. s, qos = s % 3}
    elseif k == 4 then return {payload = m.client_id .. "\0\255", retain = s % 2 == 0, throttle = s}
    elseif k == 5 then return {reason_code = 0x97, properties = {p_reason_string = "sum " .. s}}
    elseif k == 6 and five then
      return {properties = {p_content_type = "c" .. s, p_user_property = {{a = "x" .. s}, {new = ""}}, p_message_expiry_interval = s}}
    elseif k == 7 then return {mountpoint = "m" .. s, payload = ""} end
  end
end

local function register(five)
  return function(m)
    local s = sum(connection(m), m.addr, m.port, m.password and obf.decrypt(m.password), m.clean_session, m.clean_start)
    s = sum(s, m.client_cert, m.listener_addr, m.listener_port, m.listener_type)
    local k = s % 8
    if k == 1 then return true elseif k == 2 then return false
    elseif k == 3 then return {subscriber_id = {mountpoint = "m", client_id = "c" .. s}, username = "u" .. s}
    elseif k == 4 then return {max_message_size = s, max_offline_messages = -1, queue_type = "lifo", upgrade_qos = s % 2 == 0}
    elseif k == 5 then return {reason_code = 0x9c, properties = {p_server_ref = "other"}}
    elseif k == 6 and five then return {properties = {p_session_expiry_interval = 4294967295, p_user_property = {{a = "b"}}}}
    elseif k == 7 then return five and {clean_start = false} or {clean_session = false} end
  end
end

local function subscribe(five)
  return function(m)
    local s = connection(m)
    local list = {}
    for i, t in ipairs(m.topics) do
      local qos, o = t[2], {}
      if five then qos, o = t[2][1], t[2][2] end
      s = sum(s, t[1], qos, o.no_local, o.rap, o.retain_handling, o.sub_id)
      list[i] = {"n/" .. i, five and {s % 3, {rap = true}} or s % 3}
    end
    list[#list] = {"no", 0x87}
    local k = s % 8
    if k == 1 then return true elseif k == 2 then return false
    elseif k == 3 or k == 4 then return five and {topics = list} or list
    elseif k == 5 then return {reason_code = 0x97}
    elseif k == 6 and five then return {topics = list, properties = {p_user_property = {{s = tostring(s)}}}} end
  end
end

local function deliver(m)
  local s = message(m)
  local k = s % 8
  if k == 1 then return true elseif k == 2 then return false
  elseif k == 3 then return {topic = "d/" .. s} elseif k == 4 then return {payload = "p" .. s} end
end

local function unsubscribe(five)
  return function(m)
    local s = sum(connection(m), unpack(m.topics))
    local list = {"u/" .. s, m.topics[1]}
    if s % 8 == 1 then return true elseif s % 8 == 3 then return five and {topics = list} or list end
  end
end

local function auth(m)
  local s = connection(m)
  local k = s % 8
  if k == 2 then return false elseif k == 3 then return {reason_code = 0, properties = {p_authentication_data = "d" .. s}}
  elseif k == 4 then return {reason_code = 0x18, properties = {p_authentication_method = m.properties.p_authentication_method, p_user_property = {{a = "b"}}}}
  elseif k == 5 then return {reason_code = 0x87, properties = {p_reason_string = "no"}} end
end

hooks = {
  auth_on_publish = publish(false), auth_on_publish_m5 = publish(true),
  auth_on_register = register(false), auth_on_register_m5 = register(true),
  auth_on_subscribe = subscribe(false), auth_on_subscribe_m5 = subscribe(true),
  on_deliver = deliver, on_deliver_m5 = deliver,
  on_unsubscribe = unsubscribe(false), on_unsubscribe_m5 = unsubscribe(true), on_auth_m5 = auth,
}
