//! Runs each program in a thread. See ../driver.ts for the protocol.
// The names of the programs are the same in all languages.
#![allow(non_snake_case)]

mod guarantees;
mod matrix_only;

use std::collections::HashMap;
use std::time::{Duration, Instant};

use rocketmq::conf::{ClientOption, ProducerOption, SimpleConsumerOption};
use rocketmq::model::common::{FilterExpression, FilterType};
use rocketmq::model::message::{MessageBuilder, MessageView};
use rocketmq::model::transaction::TransactionResolution;
use rocketmq::{Producer, SimpleConsumer};
use tokio::sync::{mpsc, Mutex};

const WAIT_LIMIT: Duration = Duration::from_secs(100);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The shortest invisible time that proxies accept, and a poll that does not outlast it.
const LONG_POLLING: Duration = Duration::from_secs(10);
const INVISIBLE_TIME: Duration = Duration::from_secs(10);

pub type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

pub struct App {
    id: String,
    address: String,
    responses: Mutex<mpsc::Receiver<String>>,
}

fn main() {
    let mut apps: HashMap<String, mpsc::Sender<String>> = HashMap::new();
    for line in std::io::stdin().lines() {
        let fields: Vec<String> = line.unwrap().split('\t').map(String::from).collect();
        if fields[0] == "response" {
            apps[&fields[1]].blocking_send(fields[2].clone()).unwrap();
            continue;
        }
        let (sender, responses) = mpsc::channel(1);
        apps.insert(fields[1].clone(), sender);
        let app = App { id: fields[1].clone(), address: fields[2].clone(), responses: Mutex::new(responses) };
        std::thread::spawn(move || run(app, &fields[4]));
    }
}

#[tokio::main]
async fn run(app: App, name: &str) {
    let outcome = match name {
        "firstMessage" => guarantees::firstMessage(&app).await,
        "newTopic" => guarantees::newTopic(&app).await,
        "order" => guarantees::order(&app).await,
        "delay" => guarantees::delay(&app).await,
        "transaction" => guarantees::transaction(&app).await,
        "filters" => guarantees::filters(&app).await,
        "retry" => matrix_only::retry(&app).await,
        "undecodable" => matrix_only::undecodable(&app).await,
        "failBacklog" => matrix_only::failBacklog(&app).await,
        _ => Err("unknown program".into()),
    };
    if let Err(error) = outcome {
        app.observe("error", format!("{error:?}").replace('\n', " "));
    }
    app.print("done", &[]);
}

impl App {
    fn print(&self, kind: &str, fields: &[&str]) {
        // The SDK's logger can be in the middle of a line.
        println!("\n{kind}\t{}\t{}", self.id, fields.join("\t"));
    }

    fn observe(&self, name: &str, value: impl ToString) {
        self.print("observe", &[name, &value.to_string()]);
    }

    fn name(&self, name: &str) -> String {
        format!("{}_{name}", self.id)
    }

    async fn operator(&self, words: &[&str]) -> String {
        self.print("request", words);
        self.responses.lock().await.recv().await.unwrap()
    }

    fn options(&self) -> ClientOption {
        let mut options = ClientOption::default();
        options.set_access_url(&self.address);
        options.set_timeout(REQUEST_TIMEOUT);
        options.set_long_polling_timeout(LONG_POLLING);
        options
    }

    /// Creates a topic of this type. Its producer responds to a transaction check as the message's body says.
    async fn producer(&self, kind: &str) -> Outcome<(String, Producer)> {
        let topic = self.operator(&["topic", &self.name("orders"), "last", kind]).await;
        let mut options = ProducerOption::default();
        options.set_topics(vec![&topic]);
        let checker = |_, one: MessageView| match body(&one).starts_with("commit") {
            true => TransactionResolution::COMMIT,
            false => TransactionResolution::ROLLBACK,
        };
        let mut producer = Producer::new_transaction_producer(options, self.options(), Box::new(checker))?;
        producer.start().await?;
        Ok((topic, producer))
    }

    async fn inbox(&self, group: &str, kind: &str, topic: &str) -> Outcome<Inbox<'_>> {
        self.operator(&["group", &self.name(group), kind]).await;
        let mut options = SimpleConsumerOption::default();
        options.set_topics(vec![topic]);
        options.set_consumer_group(self.name(group));
        let mut consumer = SimpleConsumer::new(options, self.options())?;
        consumer.start().await?;
        Ok(Inbox { app: self, consumer, topic: topic.into(), filter: FilterExpression::new(FilterType::Tag, "*") })
    }

    async fn receive(&self, group: &str, topic: &str, count: usize) -> Outcome<Vec<MessageView>> {
        self.inbox(group, "concurrent", topic).await?.take(count, |_| true).await
    }
}

struct Inbox<'a> {
    app: &'a App,
    consumer: SimpleConsumer,
    topic: String,
    filter: FilterExpression,
}

impl Inbox<'_> {
    /// Receives messages one at a time, and acknowledges those that the handler accepts.
    async fn take(&self, count: usize, handler: fn(&MessageView) -> bool) -> Outcome<Vec<MessageView>> {
        self.app.print("waiting", &[]);
        let started = Instant::now();
        let mut received = Vec::new();
        let mut timeouts = 0;
        while received.len() < count {
            if started.elapsed() > WAIT_LIMIT {
                return Err(format!("expected {count} deliveries, but got {}", sorted(&received, body)).into());
            }
            let batch = match self.consumer.receive_with(&self.topic, &self.filter, 1, INVISIBLE_TIME).await {
                // The SDK's deadline equals its polling time, so on a busy machine an empty poll can end with a timeout.
                // Two in a row show that the proxy responds too late.
                Err(error) if format!("{error:?}").contains("Timeout expired") => {
                    timeouts += 1;
                    if timeouts > 1 && self.app.operator(&["isApache"]).await != "true" {
                        return Err(error.into());
                    }
                    continue;
                }
                result => result?,
            };
            timeouts = 0;
            for one in batch {
                if handler(&one) {
                    self.consumer.ack(&one).await?;
                }
                received.push(one);
            }
        }
        Ok(received)
    }
}

fn message(topic: &str, body: &str) -> MessageBuilder {
    MessageBuilder::builder().set_topic(topic).set_body(body.into())
}

fn body(one: &MessageView) -> String {
    String::from_utf8_lossy(one.body()).into()
}

fn sorted(messages: &[MessageView], describe: fn(&MessageView) -> String) -> String {
    let mut items: Vec<String> = messages.iter().map(describe).collect();
    items.sort();
    items.join(", ")
}

fn starting_with(prefix: &str, messages: &[MessageView]) -> String {
    let bodies: Vec<String> = messages.iter().map(body).filter(|text| text.starts_with(prefix)).collect();
    bodies.join(", ")
}
