//! Drives a server with the official Rust client, as it is published. The test that runs it
//! (../official_test.go) gives it the server's URL and the password of root. Where the
//! server is to be restarted it prints "restart" and waits for a line.

use std::{collections::BTreeMap, time::Duration};

use kalam_client::{
    AuthProvider, ChangeEvent, ConnectionOptions, KalamLinkClient, LiveRowsEvent,
    LiveRowsSubscription, QueryParam, QueryResponse, SubscriptionConfig, SubscriptionOptions,
};

type Failure = Box<dyn std::error::Error>;

/// What is waited for at most.
const PATIENCE: Duration = Duration::from_secs(120);

fn client(url: &str, auth: AuthProvider) -> Result<KalamLinkClient, Failure> {
    let options = ConnectionOptions::new()
        .with_reconnect_delay_ms(50)
        .with_max_reconnect_delay_ms(200);
    Ok(KalamLinkClient::builder().base_url(url).auth(auth).connection_options(options).build()?)
}

async fn sql(c: &KalamLinkClient, text: &str, params: Vec<QueryParam>) -> Result<QueryResponse, Failure> {
    let answer = c.execute_query(text, None, Some(params), None).await?;
    if !answer.success() {
        return Err(format!("{text}: {:?}", answer.error).into());
    }
    Ok(answer)
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, url, password] = &arguments[..] else {
        return Err("give the URL of a server and the password of root".into());
    };

    let login = client(url, AuthProvider::None)?.login("root", password).await?;
    assert!(login.admin_ui_access && !login.user.created_at.is_empty(), "{login:?}");
    let wrong = client(url, AuthProvider::None)?.login("root", "wrong").await;
    assert!(wrong.is_err(), "a wrong password was taken");
    println!("login works");

    let c = client(url, AuthProvider::jwt_token(login.access_token))?;
    sql(&c, "CREATE NAMESPACE official", vec![]).await?;
    every_type(&c).await?;
    println!("SQL with every type works");
    tools(&c).await?;
    println!("the SQL of tools works");
    batches(&c).await?;
    println!("a snapshot in batches works");
    live(&c).await?;
    println!("live queries and reconnecting work");
    c.disconnect().await;
    Ok(())
}

/// Writes a row with a column of each type, and reads it as the client's types.
async fn every_type(c: &KalamLinkClient) -> Result<(), Failure> {
    sql(
        c,
        "CREATE TABLE official.types (id BIGINT PRIMARY KEY, yes BOOLEAN, small SMALLINT, \
         whole INT, single FLOAT, twice DOUBLE, price DECIMAL(12, 2), body TEXT, raw BYTES, \
         doc JSON, day DATE, clock TIME, local DATETIME, moment TIMESTAMP, uid UUID, \
         place EMBEDDING(3), tiny TINYINT, much BIGINT UNSIGNED, mood ENUM('sad', 'glad'))",
        vec![],
    )
    .await?;
    let uid = "0b5f3f6e-4c1d-4c58-9a51-0d6c3c1e2f01";
    sql(
        c,
        "INSERT INTO official.types VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, \
         '1970-01-11', '00:00:01', '1970-01-01 00:00:02', '1970-01-01 00:00:03', $11, \
         '[1, 0.5, -2]', -7, 18446744073709551615, 'glad')",
        vec![
            i64::MAX.into(),
            true.into(),
            (-5_i64).into(),
            123_456_i64.into(),
            1.5_f64.into(),
            0.1_f64.into(),
            "12345.67".into(),
            "grüße 日本".into(),
            "AQID".into(),
            serde_json::json!({"a": [1, null]}).into(),
            uid.into(),
        ],
    )
    .await?;
    let answer = sql(c, "SELECT * FROM official.types", vec![]).await?;
    let row = answer.first_row_as_map().ok_or("no row")?;
    let cell = |name: &str| row.get(name).unwrap_or_else(|| panic!("no {name} in {row:?}"));
    assert_eq!(cell("id").as_big_int(), Some(i64::MAX));
    assert_eq!(cell("yes").as_boolean(), Some(true));
    assert_eq!(cell("small").as_small_int(), Some(-5));
    assert_eq!(cell("whole").as_int(), Some(123_456));
    assert_eq!(cell("single").as_float(), Some(1.5));
    assert_eq!(cell("twice").as_double(), Some(0.1));
    assert_eq!(cell("price").as_decimal(), Some(12345.67));
    assert_eq!(cell("body").as_text(), Some("grüße 日本"));
    assert_eq!(cell("raw").as_bytes(), Some(vec![1, 2, 3]));
    assert_eq!(cell("doc").as_json(), Some(&serde_json::json!({"a": [1, null]})));
    assert_eq!(cell("day").as_date(), Some(10));
    assert_eq!(cell("clock").as_time(), Some(1_000_000));
    assert_eq!(cell("local").as_datetime(), Some(2_000_000));
    assert_eq!(cell("moment").as_timestamp(), Some(3_000_000));
    assert_eq!(cell("uid").as_uuid(), Some(uid));
    assert_eq!(cell("place").as_embedding(), Some(vec![1.0, 0.5, -2.0]));
    assert_eq!(cell("tiny").as_int(), Some(-7));
    assert_eq!(cell("much").as_text(), Some("18446744073709551615"));
    assert_eq!(cell("mood").as_text(), Some("glad"));

    let refused = c.execute_query("SELECT nothing FROM official.types", None, None, None).await;
    assert!(format!("{refused:?}").contains("COLUMN_NOT_FOUND"), "{refused:?}");
    Ok(())
}

/// Sends what the official tools send beside plain SQL.
async fn tools(c: &KalamLinkClient) -> Result<(), Failure> {
    for text in [
        "SELECT CURRENT_USER()",
        "SELECT VERSION()",
        "SHOW TABLES IN NAMESPACE official",
        "SELECT table_schema, table_name, table_type FROM information_schema.tables",
        "SELECT column_name, data_type FROM information_schema.columns \
         WHERE table_schema = 'official' AND table_name = 'types' ORDER BY ordinal_position",
        "EXECUTE AS 'alice' (SELECT 1)",
        "SET search_path TO official",
    ] {
        sql(c, text, vec![]).await?;
    }
    Ok(())
}

/// Reads a snapshot that comes in several batches, each row once.
async fn batches(c: &KalamLinkClient) -> Result<(), Failure> {
    sql(c, "CREATE TABLE official.many (id INT PRIMARY KEY)", vec![]).await?;
    for i in 0..7_i64 {
        sql(c, "INSERT INTO official.many VALUES ($1)", vec![(6 - i).into()]).await?;
    }
    let mut config = SubscriptionConfig::new("many", "SELECT * FROM official.many");
    config.options = Some(SubscriptionOptions::new().with_batch_size(3));
    let mut events = c.live_events_with_config(config).await?;
    let mut seen = vec![];
    while seen.len() < 7 {
        let event = tokio::time::timeout(PATIENCE, events.next()).await?.ok_or("it has ended")??;
        match event {
            ChangeEvent::InitialDataBatch { rows, .. } => {
                seen.extend(rows.iter().filter_map(|r| r["id"].as_int()));
            },
            ChangeEvent::Ack { .. } => {},
            other => return Err(format!("{other:?}").into()),
        }
    }
    assert_eq!(seen, (0..7).collect::<Vec<_>>());
    events.close().await?;
    Ok(())
}

/// The rows that a live query shows, by id.
type Rows = BTreeMap<i64, String>;

/// Takes what comes until the live query shows the wanted rows.
async fn until(live: &mut LiveRowsSubscription, want: &[(i64, &str)]) -> Result<(), Failure> {
    let want: Rows = want.iter().map(|(id, text)| (*id, text.to_string())).collect();
    let mut last = Rows::new();
    loop {
        let event = match tokio::time::timeout(PATIENCE, live.next()).await {
            Ok(event) => event.ok_or("the live query has ended")??,
            Err(_) => return Err(format!("wanted {want:?}, have {last:?}").into()),
        };
        match event {
            LiveRowsEvent::Rows { rows, .. } => {
                let count = rows.len();
                last = rows
                    .iter()
                    .filter_map(|r| Some((r["id"].as_big_int()?, r["body"].as_text()?.to_string())))
                    .collect();
                assert_eq!(count, last.len(), "a row came twice: {rows:?}");
                if last == want {
                    return Ok(());
                }
            },
            LiveRowsEvent::Error { code, message, .. } => {
                return Err(format!("{code}: {message}").into());
            },
        }
    }
}

/// Follows a table while rows come, change, grow and go, and over a restart of the server.
async fn live(c: &KalamLinkClient) -> Result<(), Failure> {
    sql(c, "CREATE TABLE official.chat (id BIGINT PRIMARY KEY, body TEXT)", vec![]).await?;
    sql(c, "INSERT INTO official.chat VALUES (1, 'one')", vec![]).await?;
    let mut live = c.live("SELECT id, body FROM official.chat").await?;
    until(&mut live, &[(1, "one")]).await?;
    sql(c, "INSERT INTO official.chat VALUES (2, 'two'), (3, 'three')", vec![]).await?;
    until(&mut live, &[(1, "one"), (2, "two"), (3, "three")]).await?;
    sql(c, "UPDATE official.chat SET body = 'TWO' WHERE id = 2", vec![]).await?;
    until(&mut live, &[(1, "one"), (2, "TWO"), (3, "three")]).await?;
    for piece in [" and", " more"] {
        let append = "UPDATE official.chat SET body = CONCAT(body, $1) WHERE id = 1";
        sql(c, append, vec![piece.into()]).await?;
    }
    until(&mut live, &[(1, "one and more"), (2, "TWO"), (3, "three")]).await?;
    sql(c, "DELETE FROM official.chat WHERE id = 3", vec![]).await?;
    until(&mut live, &[(1, "one and more"), (2, "TWO")]).await?;

    println!("restart");
    tokio::task::spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await??;
    sql(c, "INSERT INTO official.chat VALUES (4, 'after')", vec![]).await?;
    until(&mut live, &[(1, "one and more"), (2, "TWO"), (4, "after")]).await?;
    live.close().await?;
    Ok(())
}
