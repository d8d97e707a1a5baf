/*
 * CRC-32C without a carry-less multiplication, which WebAssembly lacks.
 *
 * x^209 + x^144 + x^54 + x^39 + x^14 + 1 is a multiple of the CRC's polynomial, and stays one when it is squared, so x
 * may stand for a shift by a whole vector. Dividing by it takes five XORs for each vector and leaves a remainder of 209
 * vectors with the same CRC. Only that goes through tables.
 */
#include <stdint.h>
#include <wasm_simd128.h>

#define POLYNOMIAL 0x82F63B78
#define DEGREE 209
#define INPUT_BYTES 131072

static uint32_t tables[8][256];
/* The input follows DEGREE vectors that stay zero. */
static v128_t vectors[DEGREE + INPUT_BYTES / 16];
static const int DISTANCES[5] = {DEGREE - 144, DEGREE - 54, DEGREE - 39, DEGREE - 14, DEGREE};

/* Fills the tables, and returns where the input goes. */
__attribute__((export_name("start"))) v128_t *start(void) {
#pragma clang loop vectorize(disable)
  for (uint32_t byte = 0; byte < 256; byte += 1) {
    uint32_t crc = byte;
#pragma clang loop unroll(disable)
    for (int bit = 0; bit < 64; bit += 1) {
      crc = (crc >> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
      tables[bit / 8][byte] = crc;
    }
  }
  return vectors + DEGREE;
}

static uint32_t by_tables(uint32_t crc, const uint8_t *at, const uint8_t *end) {
  for (; at + 8 <= end; at += 8) {
    uint32_t word;
    __builtin_memcpy(&word, at, sizeof word);
    word ^= crc;
    crc = tables[3][at[4]] ^ tables[2][at[5]] ^ tables[1][at[6]] ^ tables[0][at[7]];
    for (int byte = 0; byte < 4; byte += 1) crc ^= tables[7 - byte][(word >> 8 * byte) & 0xFF];
  }
  for (; at < end; at += 1) crc = (crc >> 8) ^ tables[0][(crc ^ *at) & 0xFF];
  return crc;
}

/* Continues the register `crc` over `length` bytes of input, and overwrites them. */
__attribute__((export_name("update"))) uint32_t update(uint32_t crc, uint32_t length) {
  v128_t *input = vectors + DEGREE;
  const uint8_t *end = (const uint8_t *)input + length;
  int quotient = (int)(length / 16) - DEGREE;
  if (quotient <= 0) return by_tables(crc, (const uint8_t *)input, end);
  input[0] ^= wasm_i32x4_make(crc, 0, 0, 0);
  for (int at = 0; at < quotient; at += 1) {
    for (int term = 0; term < 5; term += 1) input[at] ^= input[at - DISTANCES[term]];
  }
  v128_t *remainder = input + quotient;
  for (int term = 0; term < 5; term += 1) {
    for (int at = 0; at < DISTANCES[term]; at += 1) remainder[at] ^= remainder[at - DISTANCES[term]];
  }
  return by_tables(0, (const uint8_t *)remainder, end);
}
