type Field = HTMLInputElement | HTMLTextAreaElement;

/**
 * Clears a form when its request is sent, so that anything the user types while the request is in flight is not lost. If the
 * request fails, the values are restored, unless the user has typed new ones.
 */
export async function submitAndClear<Result>(
  form: HTMLFormElement,
  request: Promise<Result>,
): Promise<Result> {
  const fields = [...form.querySelectorAll<Field>("input:not([type=checkbox]), textarea")];
  const values = fields.map(({ value }) => value);
  for (const field of fields) field.value = "";
  try {
    return await request;
  } catch (error) {
    if (fields.every(({ value }) => value === ""))
      for (const [index, field] of fields.entries()) field.value = values[index] ?? "";
    throw error;
  }
}
