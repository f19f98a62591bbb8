//! The programs of the version matrix.
use std::collections::HashMap;
use std::time::UNIX_EPOCH;

use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::transaction::Transaction;

use crate::{body, message, sorted, starting_with, App, Outcome};

pub async fn firstMessage(app: &App) -> Outcome {
    let (topic, producer) = app.producer("NORMAL").await?;
    let tagged = message(&topic, "größe 漢字").set_tag("paid").set_keys(vec!["k1"]);
    let sent = producer.send(tagged.set_properties(HashMap::from([("region", "eu")])).build()?).await?;
    let got = &app.receive("billing", &topic, 1).await?[0];
    let region = got.properties().get("region").ok_or("no region")?;
    app.observe("received", format!("{}, {}, {}, {region}", body(got), got.tag().unwrap_or(""), got.keys().join(" ")));
    app.observe("has the ID of the send", got.message_id() == sent.message_id());
    Ok(())
}

pub async fn newTopic(app: &App) -> Outcome {
    let (topic, producer) = app.producer("NORMAL").await?;
    for number in 1..=8 {
        producer.send(message(&topic, &number.to_string()).build()?).await?;
    }
    app.observe("received", sorted(&app.receive("billing", &topic, 8).await?, body));
    Ok(())
}

pub async fn order(app: &App) -> Outcome {
    let (topic, producer) = app.producer("FIFO").await?;
    for step in ["a1", "b1", "a2", "b2", "a3", "b3"] {
        producer.send(message(&topic, step).set_message_group(&step[..1]).build()?).await?;
    }
    let inbox = app.inbox("billing", "ordered", &topic).await?;
    let mut received = inbox.take(3, |one| body(one) != "a2").await?;
    received.extend(inbox.take(4, |_| true).await?);
    app.observe("key a", starting_with("a", &received));
    app.observe("key b", starting_with("b", &received));
    Ok(())
}

pub async fn delay(app: &App) -> Outcome {
    let (topic, producer) = app.producer("DELAY").await?;
    let start = UNIX_EPOCH.elapsed()?;
    // This SDK has whole seconds, and Apache RocketMQ can deliver a second early.
    for (text, seconds) in [("hour", 3600), ("seconds", 5)] {
        producer.send(message(&topic, text).set_delivery_timestamp(start.as_secs() as i64 + seconds).build()?).await?;
    }
    app.observe("received", sorted(&app.receive("billing", &topic, 1).await?, body));
    app.observe("waited 3 s", (UNIX_EPOCH.elapsed()? - start).as_secs() >= 3);
    Ok(())
}

pub async fn transaction(app: &App) -> Outcome {
    let (topic, producer) = app.producer("TRANSACTION").await?;
    for text in ["rollback", "rollback at check", "commit", "commit at check"] {
        let transaction = producer.send_transaction_message(message(&topic, text).enable_transaction().build()?).await?;
        match text {
            "commit" => transaction.commit().await?,
            "rollback" => transaction.rollback().await?,
            _ => {}
        }
    }
    let inbox = app.inbox("billing", "concurrent", &topic).await?;
    // Apache's broker delivers a message twice if a check commits it too. Apogee must not.
    let mayRepeat = app.operator(&["isApache"]).await == "true";
    let mut received = Vec::new();
    while received.len() < 2 {
        received.extend(inbox.take(1, |_| true).await?.iter().map(body));
        received.sort();
        if mayRepeat {
            received.dedup();
        }
    }
    app.observe("received", received.join(", "));
    Ok(())
}

pub async fn filters(app: &App) -> Outcome {
    let (topic, producer) = app.producer("NORMAL").await?;
    for (text, tag, amount) in [("a", "created", "900"), ("b", "paid", "9"), ("c", "refunded", "900")] {
        let properties = HashMap::from([("amount", amount)]);
        producer.send(message(&topic, text).set_tag(tag).set_properties(properties).build()?).await?;
    }
    for (group, kind, expression) in [("tag", FilterType::Tag, "paid || refunded"), ("SQL", FilterType::Sql, "amount > 100")] {
        let mut inbox = app.inbox(group, "concurrent", &topic).await?;
        inbox.filter = FilterExpression::new(kind, expression);
        app.observe(&format!("by {group}"), sorted(&inbox.take(2, |_| true).await?, body));
    }
    Ok(())
}
