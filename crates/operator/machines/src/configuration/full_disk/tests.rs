//! Tests the space decisions on the output of the measuring script.

use super::*;

const MB: u64 = 1_000_000;

/// Returns a host whose `/boot` has `free` MB and the 40 MB kernels of generations 1 to 3. Only
/// `generations` still exist, the host has booted `booted`, and the new system has `kernel`.
fn host(loader: Loader, free: u64, generations: &[u64], booted: u64, kernel: u64) -> Space {
    let source = |number: u64| format!("/nix/store/hash{number}-linux/bzImage");
    let mut lines = vec![
        format!("space\t{free}\t130\t{MB}\tmsdos\t/boot"),
        format!("uses\tother\t{}", source(booted)),
        format!("needs\t{}\t{}", 40 * MB, source(kernel)),
    ];
    for number in 1..=3 {
        let path = match loader {
            Loader::Grub => format!("/boot/kernels/hash{number}-linux-bzImage"),
            Loader::SystemdBoot => format!("/boot/EFI/nixos/hash{number}-linux-bzImage.efi"),
        };
        lines.push(format!("file\t{}\t/boot\t{path}", 40 * MB));
    }
    lines.extend(
        generations
            .iter()
            .map(|it| format!("uses\t{it}\t{}", source(*it))),
    );
    Space::read(&lines.join("\n"))
}

fn kernels(loader: Loader, limit: Option<usize>) -> Kernels {
    Kernels {
        loader,
        mount_point: "/boot".to_owned(),
        limit,
    }
}

#[test]
fn a_kernel_fits_if_the_new_limit_or_deleted_generations_make_room() {
    use Loader::{Grub, SystemdBoot};
    let all: &[u64] = &[1, 2, 3];
    let (first, second) = (
        "/boot/kernels/hash1-linux-bzImage",
        "/boot/kernels/hash2-linux-bzImage",
    );
    // Loader, limit, free MB, generations, booted generation, new kernel, files to remove.
    let table = [
        (SystemdBoot, None, 40, all, 3, 4, Some(vec![])),
        (SystemdBoot, None, 39, all, 3, 4, None),
        (SystemdBoot, None, 0, all, 3, 2, Some(vec![])),
        (SystemdBoot, Some(4), 10, all, 3, 4, None),
        (SystemdBoot, Some(3), 10, all, 1, 4, Some(vec![])),
        (SystemdBoot, None, 10, &[2, 3], 3, 4, Some(vec![])),
        (Grub, Some(100), 10, all, 3, 4, None),
        (Grub, Some(3), 10, all, 3, 4, Some(vec![first])),
        (Grub, Some(100), 10, &[2, 3], 3, 4, Some(vec![first])),
        // Nothing is removed without need, and never the kernel that the host has booted.
        (Grub, Some(1), 40, all, 3, 4, Some(vec![])),
        (Grub, Some(3), 10, all, 1, 4, None),
        (Grub, Some(2), 10, all, 1, 4, Some(vec![second])),
    ];
    for (row, case) in table.into_iter().enumerate() {
        let (loader, limit, free, generations, booted, kernel, expected) = case;
        let space = host(loader, free, generations, booted, kernel);
        let removed = check_boot(&space, &kernels(loader, limit));
        assert_eq!(removed.ok(), expected, "row {row}");
    }
}

#[test]
fn grub_keeps_unknown_files_and_needs_no_space_if_it_copies_no_kernels() {
    let grub = kernels(Loader::Grub, Some(1));
    let mut space = host(Loader::Grub, 0, &[], 9, 4);
    for file in &mut space.boot_files {
        file.path = file.path.replace("linux-bzImage", "nixos-system-secrets");
    }
    assert!(check_boot(&space, &grub).is_err());
    space.boot_files.clear();
    assert_eq!(check_boot(&space, &grub), Ok(vec![]));
}

#[test]
fn a_full_boot_partition_has_room_once_files_or_generations_are_deleted() {
    let host = |free, generations| host(Loader::SystemdBoot, free, generations, 3, 4);
    let full = host(10, &[1, 2, 3]);
    let shortage = check_boot(&full, &kernels(Loader::SystemdBoot, None)).unwrap_err();
    let message = shortage.to_string();
    assert!(
        message.contains("/boot on the host has space for 10 MB, but 40 MB"),
        "{message}"
    );
    for awaited in [shortage.awaited(), awaited_after_failure(&full)] {
        assert!(!has_room(&full, &awaited));
        assert!(!has_room(&host(11, &[1, 2, 3]), &awaited));
        assert!(has_room(&host(40, &[1, 2, 3]), &awaited));
        assert!(has_room(&host(10, &[2, 3]), &awaited));
        assert!(has_room(&Space::default(), &awaited));
    }
}

#[test]
fn a_closure_is_refused_only_if_it_certainly_does_not_fit() {
    for (kind, setting, missing, fits) in [
        ("ext2/ext3", "", 100, true),
        ("ext2/ext3", "", 101, false),
        ("zfs", "", 400, true),
        ("zfs", "", 500, false),
        ("xfs", "auto-optimise-store", 400, true),
        ("xfs", "min-free", 9000, true),
    ] {
        let output = format!("space\t100\t900\t{MB}\t{kind}\t{STORE}\nsetting\t{setting}\n");
        let checked = check_store(&Space::read(&output), missing * MB);
        assert_eq!(checked.is_ok(), fits, "{kind} {setting} {missing}");
    }
    let unlimited = Space::read(&format!("space\t0\t0\t4096\ttmpfs\t{STORE}\n"));
    assert_eq!(check_store(&unlimited, MB), Ok(()));
}
