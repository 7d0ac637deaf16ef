use super::Figure::{self, AtLeast, Between, Exact, Stale, Unknown};

#[test]
fn a_sum_is_only_as_certain_as_its_parts() {
    assert_eq!(Figure::sum([Exact(2), Exact(3)]), Exact(5));
    assert_eq!(Figure::sum([Exact(214), Between(0, 300)]), Between(214, 514));
    assert_eq!(Figure::sum([Exact(214), Between(0, 300), Unknown]), AtLeast(214));
    assert_eq!(Figure::sum([Exact(1), Stale(7)]), AtLeast(1));
    assert_eq!(Figure::sum([Exact(i64::MAX), Exact(1)]), Exact(i64::MAX));
    assert_eq!(Figure::largest([Exact(1.5), Unknown, Exact(0.5)]), AtLeast(1.5));
}

#[test]
fn zero_is_shown_only_if_it_is_exact() {
    assert_eq!(Figure::sum([Exact(0), Exact(0)]), Exact(0));
    assert_eq!(Figure::sum([Exact(0), Unknown]), Unknown);
    assert_eq!(Exact(0).at_least_unless(false), Unknown);
    assert_eq!([Exact(0).stale_if(true), Exact(6).stale_if(true)], [Unknown, Stale(6)]);
}
