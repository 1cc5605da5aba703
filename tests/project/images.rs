//! The files that build the container images.

use std::fs;

use support::generated::assert_up_to_date;

/// `docker build -f packaging/container/Containerfile` selects no target, so each image has a file that ends with it.
#[test]
fn containerfiles_match_the_dockerfile() {
    let dockerfile = fs::read_to_string("Dockerfile").unwrap();
    let (_usage, stages) = dockerfile.split_once("\n\n").unwrap();
    let header = "# Generated from Dockerfile: REWRITE=1 cargo test --workspace --test project images";
    for (file, stage) in [("Containerfile", "rnacos"), ("Containerfile.nacos", "nacos")] {
        assert_up_to_date(
            &format!("packaging/container/{file}"),
            &format!("{header}\n\n{stages}\nFROM {stage}\n"),
        );
    }
}

#[test]
fn dockerfile_uses_the_supported_rust_version() {
    let image = format!("/rust:{}-", env!("CARGO_PKG_RUST_VERSION"));
    assert!(fs::read_to_string("Dockerfile").unwrap().contains(&image));
}

/// `docker-compose` 1.29 passes an unset variable as an empty argument, which replaces the default of the Dockerfile.
#[test]
fn compose_file_has_the_base_image_of_the_dockerfile() {
    let dockerfile = fs::read_to_string("Dockerfile").unwrap();
    let image = dockerfile
        .lines()
        .find_map(|line| line.strip_prefix("ARG RUST_IMAGE="));
    let argument = format!("RUST_IMAGE=${{RUST_IMAGE:-{}}}", image.unwrap());
    assert!(fs::read_to_string("compose.yaml").unwrap().contains(&argument));
}
