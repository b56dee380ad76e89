-- Turns payloads into upper case. The ACL still decides who may publish.
hooks = {
  auth_on_publish = function(pub) return {payload = pub.payload:upper()} end,
}
