//! Uses the SDK's blobs and prints the results.

use std::io::{self, Read, Write};
use std::time::{Duration, SystemTime};
use wasmatrix::Status;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let b = wasmatrix::blobs("blob");
    println!("absent {} {}", b.head("a")?.is_none(), b.get("a")?.is_none());
    let first = b.write("a").content_type("text/plain").metadata("Owner", "Zoë").if_absent().send(&b"0123456789"[..])?;
    let info = b.head("a")?.unwrap();
    let recent = info.modified > SystemTime::now() - Duration::from_secs(3600);
    println!("head {} {} {} {:?} {}", info.key, info.size, info.content_type, info.metadata, recent);
    let mut part = String::new();
    b.get_range("a", 2, Some(3))?.unwrap().read_to_string(&mut part)?;
    println!("range {}", part);
    let twice = b.write("a").if_absent().begin().and_then(|w| w.commit()).unwrap_err();
    b.write("a").if_match(&first.etag).send(&b"second"[..])?;
    let stale = b.delete_if("a", &first.etag).unwrap_err();
    println!("conflicts {} {}", twice.status() == Status::Conflict, stale.status() == Status::Conflict);

    // The blob is larger than the guest's memory.
    b.write("large").send(io::repeat(b'x').take(8 << 20))?;
    println!("large {}", io::copy(&mut b.get("large")?.unwrap(), &mut io::sink())?);
    for _ in 0..100 {
        b.write("dropped").begin()?.write_all(b"half")?;
    }
    b.put("empty", "")?;
    b.delete("large")?;
    let keys: wasmatrix::Result<Vec<_>> = b.all("").map(|i| i.map(|i| i.key)).collect();
    println!("keys {}", keys?.join(" "));
    println!("denied {}", b.bucket("other").get("a").unwrap_err());
    let url = b.url("PUT", "new").route("/shop").expires(Duration::from_secs(60)).max_size(5).if_absent().sign()?;
    println!("{} {}", url.split('?').next().unwrap(), b.reference("a")?.ends_with("&key=a"));

    b.write("abandoned").begin().map(std::mem::forget)?;
    Ok(())
}
