use super::*;

#[test]
fn floating_point_numbers_are_printed_as_in_java() {
    let numbers = [1.0, -0.0, 0.001, 0.0001, 1e7, -1.5e10, f64::NEG_INFINITY, f64::NAN];
    assert_eq!(numbers.map(java_number), ["1.0", "-0.0", "0.001", "1.0E-4", "1.0E7", "-1.5E10", "-Infinity", "NaN"]);
    assert_eq!(java_number(0.1_f32), "0.1");
}
