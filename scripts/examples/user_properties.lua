-- Tells subscribers who published a message, in user properties (MQTT 5.0) that
-- clients cannot forge: those of the same names are replaced, others stay.

compatibility = "lunemq" -- no implicit grants, even on a broker in VerneMQ mode

hooks = {
  auth_on_publish = function(m)
    return {properties = {p_user_property = {
      {publisher = m.client_id},
      {username = m.username or ""},
    }}}
  end,
}
