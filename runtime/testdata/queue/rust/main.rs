// A worker that sends further jobs, as ../go does.
use std::time::Duration;

fn work() -> Result<(), Box<dyn std::error::Error>> {
    let job = wasmatrix::queue::job()?;
    println!("{} {} {}", job.id, job.attempt, String::from_utf8(job.data)?);
    let (mail, db) = (wasmatrix::queue::open("queue", "mail"), wasmatrix::sql::open("sql")?);
    for end in ["ROLLBACK", "COMMIT"] {
        db.run("BEGIN", &[])?;
        mail.job(end.as_bytes()).send_in(&db)?;
        db.run(end, &[])?;
    }
    println!("{}", mail.job(b"later").key("k").delay(Duration::from_secs(60)).send()?.len());
    wasmatrix::queue::open("queue", "other/mail").send(b"")?;
    Ok(())
}

fn main() {
    if let Err(e) = work() {
        eprintln!("{e}");
        std::process::exit(1);
    }
}
