//! Messages to devices/DEVICE/power must be "on" or "off", in any case. Devices get them in lower case.
//! The ACL still decides who may send them.
//!
//!     cargo build --release --target wasm32-unknown-unknown

use lunemq::{Answer, AuthOnPublish, AuthOnPublishModifiers, AuthOnPublishRefusal};

lunemq::topic_filters!("devices/+/power");

const PAYLOAD_FORMAT_INVALID: u32 = 0x99;

#[unsafe(no_mangle)]
pub extern "C" fn auth_on_publish(m: &AuthOnPublish) -> Answer {
    let command = m.payload.as_bytes().to_ascii_lowercase();
    if command != b"on" && command != b"off" {
        return Answer::refuse_with(&AuthOnPublishRefusal { reason_code: Some(PAYLOAD_FORMAT_INVALID), ..Default::default() });
    }
    Answer::next_with(&AuthOnPublishModifiers { payload: Some(command), ..Default::default() })
}
