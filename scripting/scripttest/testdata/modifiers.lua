-- Answers each hook with all modifiers that it may have.
compatibility = "vernemq"
local users = { { k1 = "new" }, { k3 = "v3" }, { k3 = "v4" } }
local function with(t, more)
  local all = {}
  for k, v in pairs(t) do all[k] = v end
  for k, v in pairs(more) do all[k] = v end
  return all
end
local register = {
  subscriber_id = { mountpoint = "n", client_id = "d" }, username = "x", clean_session = true, max_message_size = 1, max_message_rate = 2,
  max_inflight_messages = 3, max_connection_lifetime = 4, retry_interval = 5000, upgrade_qos = true, max_online_messages = -1, max_offline_messages = 6,
  queue_type = "lifo", shared_subscription_policy = "random", allow_register = true, allow_publish = true, allow_subscribe = true,
  allow_unsubscribe = true, max_drain_time = 7, max_msgs_per_drain_step = 8,
}
local message = { topic = "new", payload = "\255" }
local publish = with(message, { qos = 2, retain = false, mountpoint = "n", throttle = 1500 })
local properties = {
  p_user_property = users, p_content_type = "new", p_response_topic = "new/r", p_correlation_data = "\255", p_payload_format_indicator = "unspecified",
}
local topics3 = { { "new/#", 2 }, { "$share/h/x", 0 }, { "no", 128 }, { "more", 1 } }
local options = { no_local = false, rap = false, retain_handling = "send_if_new_sub", sub_id = 9 }
local topics5 = { { "new/#", { 2, options } }, { "$share/h/x", 0 }, { "no", 128 }, { "more", { 1 } } }
hooks = {
  on_auth_m5 = function()
    return { reason_code = "continue_authentication",
      properties = { p_authentication_method = "SCRAM", p_authentication_data = "more\255", p_reason_string = "why", p_user_property = users } }
  end,
  auth_on_register = function() return register end,
  auth_on_register_m5 = function()
    return with(register, { clean_start = false, properties = { p_user_property = users, p_session_expiry_interval = 60 } })
  end,
  auth_on_publish = function() return publish end,
  auth_on_publish_m5 = function()
    return with(publish, { properties = with(properties, { p_message_expiry_interval = 9, p_will_delay_interval = 8 }) })
  end,
  auth_on_subscribe = function() return topics3 end,
  auth_on_subscribe_m5 = function() return { topics = topics5, properties = { p_user_property = users } } end,
  on_unsubscribe = function() return { "x", "$share/g/y" } end,
  on_unsubscribe_m5 = function() return { topics = { "x", "$share/g/y" } } end,
  on_sink = function() return with(message, { fields = { n = 21.5, s = "x", b = false }, rows = { { n = 1 }, { s = "y" } } }) end,
  on_deliver = function() return message end,
  on_deliver_m5 = function() return with(message, { properties = properties }) end,
}
