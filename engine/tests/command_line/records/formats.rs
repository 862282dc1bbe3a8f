//! Events come back from their JSON, in each form in which tools save messages.

use base64::prelude::{BASE64_STANDARD, Engine};
use fastrand::Rng;
use serde_json::{Value, json};
use sluice_client::{Event, EventKind, SaleName, Texts, TraceParent};
use sluice_json::event::EventJson;
use sluice_json::saved_messages::{MessageError, MessagePart, read_messages};
use sluice_protocol::basket::{OrderLink, ReturnedUnits};
use sluice_protocol::text::{DropRound, TextFields};
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{ProductId, ProductKey, ReservationId, ReservationKey, UserId, UserKey};

const NAMES: [&str; 7] =
    ["SHOE-42", "007", "Zoë 靴", "a\"b\\", "{\"gap\":1}", "}\n{", "18446744073709551616"];

fn random_name(rng: &mut Rng, number: String) -> String {
    if rng.bool() { number } else { NAMES[rng.usize(..NAMES.len())].to_owned() }
}

fn random_id(rng: &mut Rng) -> ReservationKey {
    let number = ReservationId(rng.u128(1..)).to_string();
    random_name(rng, number).into()
}

fn random_detail(rng: &mut Rng, kind: EventKind, link: Option<OrderLink>) -> u64 {
    match kind {
        EventKind::Reserved | EventKind::Extended | EventKind::Counted => rng.u64(..1 << 45),
        EventKind::Joined => rng.u64(..),
        EventKind::Cancelled => rng.u32(..).into(),
        EventKind::Returned => {
            let mut units = ReturnedUnits::from_detail(rng.u64(..4));
            let line = link.filter(|link| link.version() > 0).map(|link| link.line());
            (units.order_line, units.is_unverified) =
                (line.unwrap_or(0), line.is_none() && rng.bool());
            units.detail()
        }
        _ => 0,
    }
}

fn random_event(rng: &mut Rng, sequence: u64) -> (Event, Texts) {
    let kind = EventKind::ALL[rng.usize(..EventKind::ALL.len())];
    let [product, user] = [rng.u64(1..), rng.u64(..)].map(|it| random_name(rng, it.to_string()));
    let (product, user) = (ProductKey::from(product), UserKey::from(user));
    let user = if kind.has_user() { user } else { UserId(0).into() };
    let (id, order) = (random_id(rng), random_id(rng));
    let link = OrderLink::new(order.id(), rng.u16(..3), rng.u16(1..9), 9, rng.bool());
    let link = (kind.has_user() && rng.bool()).then_some(link);
    let view = Event {
        sequence,
        index: rng.u64(..1 << 50),
        time_ms: rng.u64(..1 << 42),
        kind: EventKind::Reserved,
        product: product.text().map_or(product.id(), |_| ProductId(rng.u64(1..1 << 53))),
        user: if kind == EventKind::Counted { UserId(rng.u64(..99)) } else { user.id() },
        quantity: rng.u64(1..1 << 40),
        id: id.id(),
        detail: random_detail(rng, kind, link),
    };
    let note: Vec<u8> = match rng.u8(..3) {
        0 => Vec::new(),
        1 => random_name(rng, "{\"sequence\":1,\"kind\":\"\",\"product\":1}".into()).into(),
        _ => (0..rng.usize(1..200)).map(|_| rng.u8(..)).collect(),
    };
    let mut linked = Vec::new();
    if let Some(link) = link {
        link.write(order.text().unwrap_or_default().as_bytes(), &mut linked);
    }
    let trace = TraceParent::from_wire(std::array::from_fn(|_| rng.u8(1..)));
    let [product, user, id] =
        [product.text(), user.text(), id.text()].map(|text| text.unwrap_or_default().as_bytes());
    let trace = rng.bool().then_some(&trace);
    let round = DropRound::new(SaleName::new("2027").unwrap(), rng.u64(..2) << 41, rng.bool());
    let round = if rng.bool() { round.to_text() } else { Vec::new() };
    let texts = TextFields {
        round: &round,
        product,
        user,
        id,
        note: &note,
        order: &linked,
        keys: &[],
        payment: &[],
        trace,
    };
    (Event { kind, ..view }, texts.into())
}

fn parts_of(text: &[u8]) -> Result<Vec<MessagePart>, MessageError> {
    let mut parts = Vec::new();
    let mut add = |part| {
        parts.push(part);
        Ok(())
    };
    read_messages(&mut &text[..], &mut add).map(|()| parts)
}

fn events_of(text: &str) -> Vec<(Event, Texts)> {
    let event = |part| match part {
        MessagePart::Event(event, texts) => Some((event, texts)),
        _ => None,
    };
    parts_of(text.as_bytes()).unwrap().into_iter().filter_map(event).collect()
}

fn sample(seed: u64, len: u64) -> (Vec<(Event, Texts)>, Vec<Value>) {
    let mut rng = Rng::with_seed(seed);
    let events: Vec<_> = (1..=len).map(|sequence| random_event(&mut rng, sequence)).collect();
    let objects = events.iter().map(|(event, texts)| json!(EventJson::new(event, texts))).collect();
    (events, objects)
}

/// As a program saves it whose only numbers are floats.
fn with_floats(object: &Value) -> Value {
    let float = |value: &Value| match value.as_f64() {
        Some(small @ ..1e14) => json!(small),
        Some(large) => json!(large as u64),
        None => value.clone(),
    };
    object.as_object().unwrap().iter().map(|(name, it)| (name.clone(), float(it))).collect()
}

#[test]
fn each_event_comes_back_exactly_from_each_form_of_its_message() {
    for seed in 0..20 {
        let (events, objects) = sample(seed, 50);
        let each = |form: &dyn Fn(&Value) -> String| objects.iter().map(form).collect::<String>();
        let forms = [
            each(&|it| format!("{it}\n")),
            each(&|it| it.to_string()),
            each(&|it| format!("\u{feff}{it:#}\n")),
            each(&|it| format!("{}\n", with_floats(it))),
            json!(objects).to_string(),
            format!("{:#}", json!(objects)),
            json!({ "type": "sluice.events", "source": "shop", "data": objects }).to_string(),
            each(&|it| json!({ "type": "sluice.events", "data": [it] }).to_string()),
            each(&|it| format!("[#1] Received on \"sluice.x.1\"\nSluice-Sequence: 1\n\n{it}\n\n")),
            each(&|it| format!("SHOE-42\t{it}\n")),
            each(&|it| json!({ "routing_key": "x", "payload": it.to_string() }).to_string()),
            each(&|it| json!({ "data": BASE64_STANDARD.encode(it.to_string()) }).to_string()),
        ];
        for (nth, form) in forms.iter().enumerate() {
            assert_eq!(events_of(form), events, "seed {seed}, form {nth}");
        }
    }
}

#[test]
fn a_text_that_is_cut_anywhere_gives_its_whole_messages() {
    let (events, objects) = sample(1, 3);
    let lines: Vec<String> = objects.iter().map(|it| format!("{it}\n")).collect();
    let text = lines.concat().into_bytes();
    for (len, padding) in (0..text.len()).zip([&b""[..], b"\n", b"\0\0"].iter().cycle()) {
        let ends = (1..=3).map(|count| lines[..count].concat().len() - 1);
        let whole = events[..ends.filter(|end| *end <= len).count()].iter().cloned();
        let mut parts = parts_of(&[&text[..len], padding].concat()).unwrap();
        parts.pop_if(|part| *part == MessagePart::Torn);
        let expected: Vec<_> =
            whole.map(|(event, texts)| MessagePart::Event(event, texts)).collect();
        assert_eq!(parts, expected, "{len} bytes");
    }
}

#[test]
fn damage_before_the_last_message_names_its_line() {
    let (_, objects) = sample(2, 4);
    let [first, second, third, fourth] = [0, 1, 2, 3].map(|nth| objects[nth].to_string());
    let error = |line: &str| {
        parts_of(format!("{first}\n{line}\n{third}\n{fourth}\n").as_bytes()).unwrap_err()
    };
    for len in (1..second.len()).filter(|len| second.is_char_boundary(*len)) {
        assert_eq!(error(&second[..len]).line, 2, "{}", &second[..len]);
    }
    assert_eq!(error("\"quantity\":1}").line, 2);
    let trimmed = json!({ "sequence": 17, "kind": "confirmed", "product": 1, "user": 1 });
    assert!(error(&trimmed.to_string()).cause.contains("`id`"));
}

#[test]
fn the_source_is_found_in_envelopes_and_headers() {
    let gap = r#"{"gap":{"from":3,"to":258}}"#;
    for text in [
        json!({ "type": "sluice.gap", "source": "shop", "data": [], "gap": { "from": 3 } }),
        json!({ "type": "sluice.events", "source": "shop", "data": [] }),
        json!({ "headers": ["Sluice-Source", "shop"], "payload": gap }),
        json!({ "properties": { "headers": { "Sluice-Source": "shop" } }, "payload": gap }),
    ]
    .iter()
    .map(Value::to_string)
    .chain([format!("Sluice-Source: shop\n{gap}"), format!("Sluice-Source:shop,a:b\t{gap}")])
    {
        let parts = parts_of(text.as_bytes()).unwrap();
        assert_eq!(parts[..2], [MessagePart::Source("shop".into()), MessagePart::Empty], "{text}");
    }
    assert_eq!(parts_of(br#"{"source":"other program"}"#).unwrap(), [MessagePart::Foreign]);
}

#[test]
fn the_events_of_the_last_release_are_read_without_loss() {
    let recorded = include_str!("../../releases/data/856d6e24/stopped.jsonl");
    let tail = recorded.lines().find(|line| line.contains(r#""command":"tail "#)).unwrap();
    let tail: Value = serde_json::from_str(tail).unwrap();
    let lines = tail["lines"].as_array().unwrap();
    let events = events_of(&tail["lines"].to_string());
    assert!(events.iter().any(|(event, _)| event.kind == EventKind::Returned));
    assert_eq!(events.len(), lines.len());
    for ((event, texts), old) in events.iter().zip(lines) {
        let mut new = json!(EventJson::new(event, texts));
        new.as_object_mut().unwrap().remove("unverified");
        assert_eq!(new, *old);
    }
}

#[test]
fn an_event_comes_back_if_all_its_values_are_texts() {
    let (events, mut objects) = sample(1, 200);
    for value in objects.iter_mut().flat_map(|it| it.as_object_mut().unwrap().values_mut()) {
        if !value.is_string() {
            *value = value.to_string().into();
        }
    }
    assert_eq!(events_of(&json!(objects).to_string()), events);
}

#[test]
fn each_step_of_a_waiting_cart_comes_back() {
    for (&step, cart) in ListStep::ALL.iter().zip(NAMES.iter().cycle()) {
        let event = Event {
            sequence: 3,
            index: 2,
            time_ms: 1,
            kind: EventKind::Joined,
            product: ProductId(7),
            user: UserId(42),
            quantity: 2,
            id: ReservationId(0),
            detail: step.detail(900),
        };
        let id = format!("{cart}#1");
        let texts = Texts::from(TextFields { id: id.as_bytes(), ..TextFields::NONE });
        let object = json!(EventJson::new(&event, &texts));
        assert_eq!([&object["cart"], &object["step"]], [*cart, step.name()]);
        assert_eq!(object["deadline_ms"].as_u64(), (step == ListStep::Offered).then_some(900));
        assert_eq!(object.get("id"), None);
        assert_eq!(events_of(&object.to_string()), [(event, texts)]);
    }
}
