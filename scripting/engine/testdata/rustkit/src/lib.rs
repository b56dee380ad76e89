//! Uses each kind of argument and answer of the kit, and each of its functions. See TestIntegration_RustKit.

use lunemq::metric::{Metric, Spec};
use lunemq::*;
use std::sync::OnceLock;
use std::time::Duration;

topic_filters!("a/#", "panic");
instances!(1);

static METRICS: OnceLock<[Metric; 3]> = OnceLock::new();

#[unsafe(no_mangle)]
pub extern "C" fn lunemq_init() {
    METRICS.get_or_init(|| {
        [
            Metric::counter(Spec { name: "acks", help: "Acknowledgements.", labels: &["client", "topic"], max_series: Some(1), ..Spec::default() }),
            Metric::gauge(Spec { name: "last_qos", expire: Some(60), decimals: Some(1), ..Spec::default() }),
            Metric::histogram(Spec { name: "sizes", unit: "bytes", buckets: &[1.0, 10.0], ..Spec::default() }),
        ]
    });
}

#[unsafe(no_mangle)]
pub extern "C" fn on_start() {
    let never = timer::every(Duration::from_secs(3600), |_| log("never")).unwrap();
    let options = timer::Options { argument: 7, ..Default::default() };
    log(&format!("cancelled {} {}", never.cancel(), never.cancel()));
    timer::start(Duration::from_millis(100), options, |n| {
        let raised = alarm::raise("silent", "no data", alarm::Severity::Critical);
        log(&format!("timer {n} {raised} {} {}", alarm::clear("silent"), alarm::clear("silent")));
    });
}

#[unsafe(no_mangle)]
pub extern "C" fn on_message_acked(m: &OnMessageAcked) {
    let [acks, qos, sizes] = METRICS.get().unwrap();
    let labels = [m.client_id.as_str(), m.topic.as_str()];
    let (mut a, mut b) = ([0; 16], [0; 16]);
    random(&mut a);
    random(&mut b);
    let results = [
        acks.add(1.0, &labels),
        acks.add(1.0, &["beyond", "max_series"]),
        acks.remove(&labels),
        qos.set(m.qos.value().into(), &[]),
        sizes.observe(m.payload.as_bytes().len() as f64, &[]),
        a != b && now().as_secs() > 1_700_000_000,
    ];
    log(&format!("acked {results:?}"));
}

#[unsafe(no_mangle)]
pub extern "C" fn auth_on_register(m: &AuthOnRegister) -> Answer {
    let expiry = m.properties.get().and_then(|p| p.p_session_expiry_interval.get());
    let seen = format!("{} {:?} {:?} {:?} {expiry:?}", m.addr.as_str(), m.password.to_str(), m.clean_start.get(), m.clean_session.get());
    Answer::accept_with(&AuthOnRegisterModifiers {
        subscriber_id: Some(AuthOnRegisterModifiersSubscriberId { mountpoint: Some(String::new()), client_id: Some("new".into()) }),
        username: Some(seen),
        max_online_messages: Some(-1),
        upgrade_qos: Some(false),
        ..Default::default()
    })
}

#[unsafe(no_mangle)]
pub extern "C" fn auth_on_publish(m: &AuthOnPublish) -> Answer {
    assert!(m.topic.as_str() != "panic", "on purpose");
    let users = m.properties.get().map(|p| &p.p_user_property[..]).unwrap_or_default();
    let mut payload = m.payload.as_bytes().to_vec();
    users.iter().for_each(|user| payload.extend(user.val.as_bytes()));
    Answer::accept_with(&AuthOnPublishModifiers { payload: Some(payload), retain: Some(!m.retain.value()), ..Default::default() })
}

#[unsafe(no_mangle)]
pub extern "C" fn auth_on_subscribe(m: &AuthOnSubscribe) -> Answer {
    let topics = m.topics.iter().map(|t| NewTopic { topic: Some(format!("{}/x", t.topic.as_str().replace('#', "y"))), qos: t.qos.get(), ..Default::default() });
    Answer::accept_with(&AuthOnSubscribeModifiers { topics: Some(topics.collect()), ..Default::default() })
}

#[unsafe(no_mangle)]
pub extern "C" fn on_unsubscribe(m: &OnUnsubscribe) -> Answer {
    Answer::accept_with(&OnUnsubscribeModifiers { topics: Some(m.topics.iter().rev().map(|t| t.as_str().into()).collect()) })
}
