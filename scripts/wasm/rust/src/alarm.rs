//! Alarms of the module, which reach operators like those of the broker.

#[link(wasm_import_module = "lunemq")]
unsafe extern "C" {
    fn alarm_raise(name: *const u8, name_length: usize, text: *const u8, text_length: usize, severity: u32) -> i32;
    fn alarm_clear(name: *const u8, name_length: usize) -> i32;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    Warning = 0,
    Critical = 1,
}

/// Raises an alarm, or replaces its text. Returns false if scripts have too many active alarms.
pub fn raise(name: &str, text: &str, severity: Severity) -> bool {
    // SAFETY: the broker only reads, and only during the call.
    unsafe { alarm_raise(name.as_ptr(), name.len(), text.as_ptr(), text.len(), severity as u32) != 0 }
}

/// Clears an alarm. Returns false if it was not active.
pub fn clear(name: &str) -> bool {
    // SAFETY: as above.
    unsafe { alarm_clear(name.as_ptr(), name.len()) != 0 }
}
