//! For each path in the arguments, prints the time of one call in the best of several rounds.

use std::error::Error;
use std::hint::black_box;
use std::time::{Duration, Instant};

const ROUNDS: u32 = 5;
const ROUND: Duration = Duration::from_millis(20);

fn article() -> String {
    let section = |n: u32| {
        format!(
            "## Part {n}\n\nWrite to *user{}@example.com* about [item {}](/i/{n}) & `co`.\n\n- one\n- **two**\n\n",
            n * n % 97,
            n * 7919 % 1000
        )
    };
    (0..200).map(section).collect()
}

fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let (text, address) = (article(), regex_lite::Regex::new(r"(\w+)@(\w+)\.com")?);
    for path in std::env::args().skip(1) {
        let mut best = Duration::MAX;
        for _ in 0..ROUNDS {
            let (mut calls, began) = (0, Instant::now());
            while began.elapsed() < ROUND {
                black_box(match path.as_str() {
                    "/deflate" => miniz_oxide::deflate::compress_to_vec(text.as_bytes(), 6).len(),
                    "/regexp" => address.replace_all(&text, "$2/$1").len(),
                    "/markdown" => {
                        let mut html = String::new();
                        pulldown_cmark::html::push_html(
                            &mut html,
                            pulldown_cmark::Parser::new(&text),
                        );
                        html.len()
                    }
                    _ => work::answer(&path)?.len(),
                });
                calls += 1;
            }
            best = best.min(began.elapsed() / calls);
        }
        println!("{}ns", best.as_nanos());
    }
    Ok(())
}
