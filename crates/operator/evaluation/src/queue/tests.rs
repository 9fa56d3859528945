use super::*;

fn queue(cores: usize) -> Queue {
    Queue::new(Capacity::new(cores, u64::MAX))
}

fn enter(queue: &mut Queue, flake: &str, outputs: &str, expected: &str) {
    for output in outputs.split_whitespace() {
        let request = Request {
            expected: expected.split_whitespace().map(str::to_owned).collect(),
            ..Request::new(output)
        };
        queue.enter(flake, &request, |it| it == "cached", Instant::now());
    }
}

fn next(queue: &mut Queue, flake: &str, output: &str) -> Step {
    queue.next(flake, &Request::new(output), || 1 << 40, Instant::now())
}

#[track_caller]
fn run(queue: &mut Queue, output: &str, members: &str) -> Group {
    let Step::Run(group) = next(queue, "f", output) else {
        panic!("no group starts for {output}");
    };
    let names: Vec<_> = group.members.iter().map(|it| &*it.output).collect();
    assert_eq!(names.join(" "), members);
    group
}

fn succeed(queue: &mut Queue, group: &Group) {
    let entry = |member: &Member| Entry {
        evaluated: Evaluated {
            derivation: member.output.clone(),
            disk_layout: member.disk_layout.then(|| "layout".to_owned()),
            details: serde_json::Value::Null,
        },
        includes_layout: member.disk_layout,
        holder: String::new(),
    };
    let outcome = Outcome::Succeeded(group.members.iter().map(entry).collect());
    queue.finish("f", group, &outcome, Instant::now());
}

#[test]
fn one_flake_uses_all_cores_and_all_flakes_share_them() {
    let mut queue = queue(2);
    enter(&mut queue, "f", "a b c d", "");
    let first = run(&mut queue, "c", "c a");
    assert_eq!(next(&mut queue, "f", "a"), Step::Wait);
    run(&mut queue, "b", "b d");
    enter(&mut queue, "other", "a", "");
    assert_eq!(next(&mut queue, "other", "a"), Step::Wait);
    succeed(&mut queue, &first);
    assert!(matches!(next(&mut queue, "f", "a"), Step::Return(it) if it.derivation == "a"));
    assert!(matches!(next(&mut queue, "other", "a"), Step::Run(_)));
}

#[test]
fn expected_outputs_come_last_unless_they_are_cached() {
    let mut queue = queue(1);
    enter(&mut queue, "f", "x y", "a cached");
    run(&mut queue, "y", "y x a");
}

#[test]
fn only_the_members_of_a_failed_group_are_evaluated_alone() {
    let mut queue = queue(1);
    enter(&mut queue, "f", "a b c d e f g", "");
    let group = run(&mut queue, "a", "a b c d e");
    queue.finish("f", &group, &Outcome::Failed, Instant::now());
    let group = run(&mut queue, "b", "b");
    succeed(&mut queue, &group);
    run(&mut queue, "g", "g f");
}

#[test]
fn groups_are_halved_when_memory_runs_out() {
    let mut queue = queue(1);
    enter(&mut queue, "f", "a b c d e", "");
    for members in ["a b c d e", "a b", "a", "a"] {
        let group = run(&mut queue, "a", members);
        queue.finish("f", &group, &Outcome::OutOfMemory, Instant::now());
    }
}

#[test]
fn another_caller_takes_over_a_canceled_group() {
    let mut queue = queue(1);
    enter(&mut queue, "f", "a b", "");
    let group = run(&mut queue, "a", "a b");
    queue.finish("f", &group, &Outcome::Canceled, Instant::now());
    queue.leave("f", "a");
    run(&mut queue, "b", "b a");
}

#[test]
fn a_result_with_a_disk_layout_serves_a_request_without_but_not_the_reverse() {
    let mut queue = queue(1);
    enter(&mut queue, "f", "a", "");
    let group = run(&mut queue, "a", "a");
    succeed(&mut queue, &group);
    let request = Request {
        disk_layout: true,
        ..Request::new("a")
    };
    let Step::Run(group) = queue.next("f", &request, || 1 << 40, Instant::now()) else {
        panic!("the layout is not evaluated");
    };
    succeed(&mut queue, &group);
    assert!(queue.result("f", &request).unwrap().disk_layout.is_some());
    let without = queue.result("f", &Request::new("a")).unwrap();
    assert_eq!(without.disk_layout, None);
}
