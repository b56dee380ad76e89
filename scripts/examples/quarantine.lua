-- Messages below json/ must hold a JSON object or array. Others go to
-- quarantine/ instead of their original topic, so that operators
-- can look at them and subscribers do not get them. The ACL decides on the
-- original topic only, so use quarantine/json/ for nothing else.

compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

local function check(m)
  if m.topic:sub(1, 5) ~= "json/" then
    return
  end
  if type((json.decode(m.payload))) ~= "table" then
    return {topic = "quarantine/" .. m.topic, retain = false}
  end
end

hooks = {auth_on_publish = check}
