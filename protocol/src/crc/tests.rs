use super::*;

#[test]
fn the_check_vector_of_the_catalogue_holds() {
    assert_eq!(crc32c(b"123456789"), 0xe306_9283);
    assert_eq!(crc32c(b""), 0);
}

#[test]
fn parts_give_the_checksum_of_the_whole() {
    let data: Vec<u8> = (0..1000u32).map(|i| (i * 7) as u8).collect();
    for cut in [0, 1, 40, 63, 500, 1000] {
        let (head, tail) = data.split_at(cut);
        assert_eq!(crc32c_of_parts(&[head, tail]), crc32c(&data), "cut at {cut}");
    }
}
