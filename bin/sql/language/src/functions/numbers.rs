//! The functions of numbers.

use bigdecimal::{BigDecimal, RoundingMode, Signed};
use rand_chacha::rand_core::RngCore;

use super::{Call, Function, Outcome, lenient, strict};
use crate::limits::DECIMAL_DIGITS_MAX;
use crate::{Failure, SqlType, Value, decimal};

const REAL: &str = "x DOUBLE -> DOUBLE";
const SAME: &str = "x NUMBER -> NUMBER";
const ROUNDED: &str = "x BIGINT -> BIGINT; x DECIMAL -> DECIMAL(P, 0); x DOUBLE -> BIGINT; \
                       x DECIMAL, places INT -> DECIMAL; x DOUBLE, places INT -> DOUBLE";

pub(super) const FUNCTIONS: &[Function] = &[
    strict("ABS", SAME, "The number without its sign.", abs),
    strict("ACOS", REAL, "The arc cosine, in radians.", |call| Ok(call.double(0).acos().into())),
    strict("ASIN", REAL, "The arc sine, in radians.", |call| Ok(call.double(0).asin().into())),
    strict("ATAN", REAL, "The arc tangent, in radians.", |call| Ok(call.double(0).atan().into())),
    strict("ATAN2", "y DOUBLE, x DOUBLE -> DOUBLE", "The angle of the point (x, y), in radians.", |call| {
        Ok(call.double(0).atan2(call.double(1)).into())
    }),
    strict("CBRT", REAL, "The cube root.", |call| Ok(call.double(0).cbrt().into())),
    strict("CEIL", SAME, "Rounds up to a whole number.", |call| round(call, RoundingMode::Ceiling, f64::ceil)),
    strict("COS", REAL, "The cosine of radians.", |call| Ok(call.double(0).cos().into())),
    strict("COSH", REAL, "The hyperbolic cosine.", |call| Ok(call.double(0).cosh().into())),
    strict("COT", REAL, "The cotangent of radians.", |call| Ok(call.double(0).tan().recip().into())),
    strict("DEGREES", REAL, "Converts radians to degrees.", |call| Ok(call.double(0).to_degrees().into())),
    strict("EXP", REAL, "Raises e to this power.", |call| Ok(call.double(0).exp().into())),
    strict("FLOOR", SAME, "Rounds down to a whole number.", |call| round(call, RoundingMode::Floor, f64::floor)),
    lenient(
        "GEO_DISTANCE",
        "lat1 DOUBLE, lon1 DOUBLE, lat2 DOUBLE, lon2 DOUBLE, unit STRING? -> DOUBLE",
        "The distance between two places on the globe, in 'KM' (the default) or 'MILES'.",
        distance,
    ),
    strict("LN", REAL, "The logarithm to the base e.", logarithm),
    strict("LOG", "x DOUBLE -> DOUBLE; base DOUBLE, x DOUBLE -> DOUBLE", "The logarithm. The default base is e.", logarithm),
    strict("PI", "-> DOUBLE", "The number π.", |_| Ok(std::f64::consts::PI.into())),
    strict("POWER", "base DOUBLE, exponent DOUBLE -> DOUBLE", "Raises the base to a power.", |call| {
        Ok(call.double(0).powf(call.double(1)).into())
    }),
    strict("RADIANS", REAL, "Converts degrees to radians.", |call| Ok(call.double(0).to_radians().into())),
    strict("RANDOM", "-> DOUBLE", "A random number from 0 to below 1.", |call| {
        Ok(((call.context.random.next_u64() >> 11) as f64 / (1u64 << 53) as f64).into())
    }),
    strict(
        "ROUND",
        ROUNDED,
        "Rounds to places after the point, or before it if negative. A half goes up: -2.5 gives -2.",
        |call| round(call, RoundingMode::HalfUp, |x| if x - x.floor() >= 0.5 { x.ceil() } else { x.floor() }),
    ),
    strict("SIGN", "x DOUBLE -> INT", "-1, 0 or 1.", |call| {
        Ok(call.double(0).partial_cmp(&0.0).map_or(0, |sign| sign as i32).into())
    }),
    strict("SIN", REAL, "The sine of radians.", |call| Ok(call.double(0).sin().into())),
    strict("SINH", REAL, "The hyperbolic sine.", |call| Ok(call.double(0).sinh().into())),
    strict("SQRT", REAL, "The square root.", |call| Ok(call.double(0).sqrt().into())),
    strict("TAN", REAL, "The tangent of radians.", |call| Ok(call.double(0).tan().into())),
    strict("TANH", REAL, "The hyperbolic tangent.", |call| Ok(call.double(0).tanh().into())),
    strict("TRUNC", ROUNDED, "Like ROUND, but always toward zero.", |call| round(call, RoundingMode::Down, f64::trunc)),
];

fn abs(call: &mut Call) -> Outcome {
    Ok(match call.value(0) {
        Value::Integer(x) => x.wrapping_abs().into(),
        Value::Bigint(x) => x.wrapping_abs().into(),
        Value::Decimal(x) => x.abs().into(),
        _ => call.double(0).abs().into(),
    })
}

fn logarithm(call: &mut Call) -> Outcome {
    Ok(Value::Double(match (call.double(0), call.value(1).as_f64()) {
        (x, None) => x.ln(),
        (base, Some(_)) if base <= 0.0 || base == 1.0 => f64::NAN,
        (base, Some(x)) => x.ln() / base.ln(),
    }))
}

fn round(call: &Call, mode: RoundingMode, to_whole: fn(f64) -> f64) -> Outcome {
    let places = call.whole(1).max(-i64::from(DECIMAL_DIGITS_MAX) - 1);
    let rounded = |x: &BigDecimal| {
        let mode = if mode == RoundingMode::HalfUp && x.is_negative() { RoundingMode::HalfDown } else { mode };
        x.with_scale_round(places.min(x.fractional_digit_count()), mode)
    };
    Ok(match (call.value(0), call.result_type) {
        (Value::Decimal(x), SqlType::Decimal { scale, .. }) => rounded(x).with_scale((*scale).into()).into(),
        (Value::Double(x), SqlType::Bigint) => (to_whole(*x) as i64).into(),
        (Value::Double(x), _) if call.values.len() == 1 => to_whole(*x).into(),
        (Value::Double(x), _) => decimal::to_double(&rounded(&decimal::from_double(*x)?)).into(),
        (whole, _) => whole.clone(),
    })
}

/// The haversine formula.
fn distance(call: &mut Call) -> Outcome {
    let [Some(lat1), Some(lon1), Some(lat2), Some(lon2)] = [0, 1, 2, 3].map(|index| call.value(index).as_f64()) else {
        return Ok(Value::Null);
    };
    if lat1.abs().max(lat2.abs()) > 90.0 || lon1.abs().max(lon2.abs()) > 180.0 {
        return Err(Failure::new("A latitude is beyond 90 degrees, or a longitude beyond 180."));
    }
    let radius = match call.text(4).to_lowercase().trim_end_matches('s') {
        "" | "km" | "kilometer" | "kilometre" => 6371.0,
        "mi" | "mile" => 3959.0,
        _ => return Err(Failure::is_not(call.text(4), "KM or MILES")),
    };
    let haversine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let share = haversine(lat2 - lat1) + haversine(lon2 - lon1) * lat1.to_radians().cos() * lat2.to_radians().cos();
    Ok((2.0 * share.sqrt().asin() * radius).into())
}
