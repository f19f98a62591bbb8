//! These programs wait for several invisible times, at least on Apache RocketMQ, so the differential suite omits them.
use crate::{body, message, sorted, starting_with, App, Outcome};

pub async fn retry(app: &App) -> Outcome {
    let (topic, producer) = app.producer("NORMAL").await?;
    for text in ["a", "b"] {
        producer.send(message(&topic, text).build()?).await?;
    }
    let inbox = app.inbox("billing", "concurrent", &topic).await?;
    let attempts = inbox.take(6, |_| false).await?;
    app.observe("attempts", sorted(&attempts, |one| format!("{} {}", body(one), one.delivery_attempt() - 1)));
    let dead_letters = async {
        let dead = app.operator(&["route", &format!("%DLQ%{}", app.name("billing")), "any"]).await;
        app.receive("audit", &dead, 2).await
    };
    // The proxy dead-letters a message when its consumer would receive it again.
    tokio::select! {
        extra = inbox.take(1, |_| false) => app.observe("beyond the limit", sorted(&extra?, body)),
        dead = dead_letters => app.observe("dead letters", sorted(&dead?, body)),
    }
    Ok(())
}

pub async fn undecodable(app: &App) -> Outcome {
    let topic = app.operator(&["topic", &app.name("orders"), "last"]).await;
    app.operator(&["undecodableBacklog", &topic]).await;
    let received = app.receive("billing", &topic, 6).await?;
    app.observe("healthy messages", starting_with("ok", &received));
    app.observe("reads zstd", received.iter().any(|one| body(one) == "zstd"));
    Ok(())
}

pub async fn failBacklog(app: &App) -> Outcome {
    let topic = app.operator(&["backlog"]).await;
    let attempts = app.inbox("billing", "concurrent", &topic).await?.take(3, |_| false).await?;
    app.observe("attempts", sorted(&attempts, |one| format!("{} {}", body(one), one.delivery_attempt() - 1)));
    Ok(())
}
