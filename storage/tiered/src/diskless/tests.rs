use bytes::Bytes;
use jackdaw_protocol::extensions::fields::{POINTERS, Packed};
use uuid::Uuid;

use super::{Download, SharedObject};

/// Serves a download from `objects`, after `change` has altered each response.
fn serve(download: &Download, objects: &[&SharedObject], change: impl Fn(&mut Vec<u8>)) -> crate::Result<Vec<Bytes>> {
    let bodies = download.ranges.iter().map(|(id, range)| {
        let object = objects.iter().find(|object| object.id == *id).unwrap().chunks.concat();
        let mut body = object[range.start as usize..range.end as usize].to_vec();
        change(&mut body);
        Bytes::from(body)
    });
    download.assemble(&bodies.collect::<Vec<_>>())
}

#[test]
fn objects_and_pointers_have_format_1() {
    let (mut object, mut list) = (SharedObject::default(), Vec::new());
    object.id = Uuid::from_bytes([7; 16]);
    let pointer = object.push("123456789".into());
    pointer.pack(&mut list);
    assert_eq!(list, [&[7; 16][..], &[0, 0, 0, 10, 0, 0, 0, 9, 0xe3, 0x06, 0x92, 0x83]].concat());
    assert_eq!((POINTERS.decode(&list), POINTERS.decode(&list[1..])), (Ok(vec![pointer]), Ok(Vec::new())));
    let stored = object.chunks.concat();
    assert_eq!((&stored[..6], &stored[10..]), (&b"JDSO\0\x01"[..], &b"123456789"[..]));
}

#[test]
fn nearby_slices_share_a_request_and_each_partition_gets_its_own_in_order() {
    let (mut first, mut second) = (SharedObject::default(), SharedObject::default());
    let [a1, _, b1] = ["a1", "for another follower", "b1"].map(|slice| first.push(slice.into()));
    first.push(vec![0; 1 << 20].into());
    let (c1, a2) = (first.push("c1".into()), second.push("a2".into()));
    let download = Download::new(vec![vec![c1], vec![a1, a2], vec![b1]]);
    assert_eq!((download.requests(), download.bytes()), (3, 28));
    assert_eq!(serve(&download, &[&first, &second], |_| {}).unwrap(), ["c1", "a1a2", "b1"]);
}

#[test]
fn a_changed_or_short_response_fails_the_download() {
    let mut object = SharedObject::default();
    let download = Download::new(vec![vec![object.push("ab".into())], vec![object.push("cd".into())]]);
    for at in 0..4 {
        serve(&download, &[&object], |body| body[at] ^= 1).unwrap_err();
        serve(&download, &[&object], |body| body.truncate(at)).unwrap_err();
    }
}

#[tokio::test]
async fn an_object_that_outlives_five_rounds_is_reported_until_it_is_deleted() {
    let s3 = crate::mock::MockS3::start().unwrap();
    let (store, key, mut check) = (
        crate::Store::open(&s3.config()).unwrap(),
        super::object::key(uuid::Uuid::nil()),
        super::SweepCheck::default(),
    );
    store.put(&key, "object".into()).await.unwrap();
    for round in 0..7 {
        assert_eq!(check.round(&store).await.unwrap().as_ref(), (round >= 5).then_some(&key));
    }
    store.delete(&key).await.unwrap();
    assert_eq!(check.round(&store).await.unwrap(), None);
}
